package codec

import "reflect"

// A one-way type has MarshalJSON or MarshalText, but no method that reads the result. Its method was
// written for another reader, such as the client of an API, and may rename or omit fields. So what is set
// must not come back empty. Any other change, such as rounding or a default, is the method's decision.

// isOneWay reports whether t, which has a marshaling method, lacks the unmarshaling method for it.
func (c *comparison) isOneWay(t reflect.Type) bool {
	if c.format != AsJSON {
		return false // FieldsOf has required both text methods
	}
	return !unmarshalsItself(t) || (inheritsUnmarshalJSON(t) && c.declaresMethod(t))
}

// inheritsUnmarshalJSON reports whether the UnmarshalJSON of t is promoted from an embedded field, and
// so fills only that field.
func inheritsUnmarshalJSON(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	for sf := range t.Fields() {
		if sf.Anonymous && (sf.Type.Implements(jsonUnmarshaler) || reflect.PointerTo(sf.Type).Implements(jsonUnmarshaler)) {
			method, ok := t.MethodByName("UnmarshalJSON")
			if !ok {
				method, ok = reflect.PointerTo(t).MethodByName("UnmarshalJSON")
			}
			return ok && !hasSource(method)
		}
	}
	return false
}

// lostOneWay is lost for a value of a one-way type.
func (c *comparison) lostOneWay(v, back reflect.Value) (path string, lost bool) {
	outer := c.inOneWay
	c.inOneWay = true
	path, lost = c.lostByKind(v, back)
	c.inOneWay = outer
	return path, lost
}
