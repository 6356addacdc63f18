package codec

import (
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// A one-way type has MarshalJSON or MarshalText, but no method that reads the result. Its method was
// written for another reader, such as the client of an API, and may rename, mask or convert fields.
// So the method is not trusted: the decoded value must equal the original. The only change allowed is
// rounding, of a float or of a time to whole seconds.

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
	// An inherited UnmarshalJSON may have restored the unexported fields. Then back has the same encoding.
	return path, lost || (c.encodesUnexported(v) && c.differ(v, back))
}

// encodesUnexported reports whether the method of v writes data from unexported fields, which JSON cannot
// restore. Unexported fields that it does not write, such as a cache, may be dropped.
func (c *comparison) encodesUnexported(v reflect.Value) bool {
	if v.Kind() != reflect.Struct || !v.CanInterface() {
		return false
	}
	exported := reflect.New(v.Type()).Elem()
	copyExported(exported, v)
	if reflect.DeepEqual(v.Interface(), exported.Interface()) {
		return false
	}
	// A method that adds the time or a counter gives a new text at each call, so one difference proves nothing.
	before, _ := marshalJSON(addressable(v))
	without, err := marshalJSON(exported)
	after, _ := marshalJSON(addressable(v))
	return err == nil && before == after && without != before
}

// copyExported copies the exported fields of a struct, including those of embedded structs.
func copyExported(dst, src reflect.Value) {
	for i := range src.NumField() {
		switch sf := src.Type().Field(i); {
		case sf.IsExported():
			dst.Field(i).Set(src.Field(i))
		case isPublic(sf):
			copyExported(dst.Field(i), src.Field(i))
		}
	}
}

// isAltered reports whether an enclosing one-way type has changed v, whose own methods are trusted.
func (c *comparison) isAltered(v, back reflect.Value) bool {
	if !v.CanInterface() || reflect.DeepEqual(v.Interface(), back.Interface()) {
		return false
	}
	if t, ok := v.Interface().(time.Time); ok {
		return t.Sub(back.Interface().(time.Time)).Abs() >= time.Second
	}
	return c.differ(v, back)
}

// isRounded reports whether the float back is v with fewer decimal places, as 0.33 is for 1/3. Zero does
// not count, because it is also what a missing field decodes to.
func isRounded(v, back reflect.Value) bool {
	if back.IsZero() || v.Float() == math.Trunc(v.Float()) { // a whole number needs no rounding
		return false
	}
	_, decimals, _ := strings.Cut(strconv.FormatFloat(back.Float(), 'f', -1, back.Type().Bits()), ".")
	lastPlace := math.Pow10(-len(decimals))
	const slack = 1.001 // truncating 0.29 to cents gives 0.28, because 0.29 * 100 is just below 29
	return math.Abs(v.Float()-back.Float()) <= lastPlace*slack
}
