package codec

import (
	"reflect"
	"slices"
)

// A one-way type has a method for only one direction, usually a MarshalJSON that was written for the
// clients of an API. The method decides what is stored: it may round, mask, sort, filter or supply
// defaults. But it may also rename or omit a field by accident, so a field that is set must not come
// back empty.
//
// After sorting or filtering, an element cannot be paired with its decoded copy. The check therefore
// compares columns: all the values at one path, such as Items[].Price, before and after.

// isOneWay reports whether t has a marshaling or an unmarshaling method, but not its counterpart.
func (c *comparison) isOneWay(t reflect.Type) bool {
	if c.format != AsJSON {
		return false // FieldsOf has required both text methods
	}
	return marshalsItself(t) != unmarshalsItself(t) || (inheritsUnmarshalJSON(t) && c.declaresMethod(t))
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

// A column has all the values at one path of a one-way value. They have the same type.
type column []reflect.Value

// emptied reports whether the field in set, or a field within it, is empty in back, the decoded column.
// It also returns the path to that field.
func (c *comparison) emptied(set, back column) (path string, lost bool) {
	if set[0].Kind() != reflect.Struct && c.isEmptied(set, back) {
		return "", true
	}
	return c.emptiedWithin(set, back)
}

// emptiedWithin is emptied for values that are not fields themselves, such as the elements of a slice.
func (c *comparison) emptiedWithin(set, back column) (path string, lost bool) {
	if len(set) == 0 || len(back) == 0 {
		return "", false
	}
	t := set[0].Type()
	if isTwoWay(t) || (t.Kind() == reflect.Struct && !hasPublic(t)) { // its parts are its own business
		return "", c.isEmptied(set, back)
	}
	switch t.Kind() {
	case reflect.Pointer:
		// An unmarshaling method can build cycles.
		unvisited := slices.DeleteFunc(back.contents(), func(v reflect.Value) bool { return c.markVisited(v, v) })
		return c.emptiedWithin(set.contents(), unvisited)
	case reflect.Slice, reflect.Array, reflect.Map:
		path, lost = c.emptiedWithin(set.contents(), back.contents())
		return "[]" + path, lost
	case reflect.Struct:
		for i := range t.NumField() {
			sf := t.Field(i)
			if !isPublic(sf) || isLeftOut(sf) {
				continue
			}
			if path, lost := c.emptied(set.field(i), back.field(i)); lost {
				return "." + sf.Name + path, true
			}
		}
	}
	return "", false
}

// isEmptied reports whether all of back is empty, although more values were set than a filter has removed.
func (c *comparison) isEmptied(set, back column) bool {
	if slices.ContainsFunc(back, func(v reflect.Value) bool { return !isBlank(v) }) {
		return false
	}
	lost := 0
	for _, v := range set {
		// A type such as a decimal number has several forms of zero, which only its methods know.
		if !isBlank(v) && (!isTwoWay(v.Type()) || c.differ(v, back[0])) {
			lost++
		}
	}
	removed := max(len(set)-len(back), 0)
	return lost > removed
}

// isTwoWay reports whether t has methods for both directions, which account for all of its fields.
func isTwoWay(t reflect.Type) bool {
	return marshalsItself(t) && unmarshalsItself(t) && !inheritsUnmarshalJSON(t)
}

// field returns field i of each struct in col.
func (col column) field(i int) column {
	fields := make(column, len(col))
	for j, v := range col {
		fields[j] = v.Field(i)
	}
	return fields
}

// contents returns the values that the pointers, slices, arrays or maps in col hold.
func (col column) contents() (values column) {
	for _, v := range col {
		switch {
		case v.Kind() != reflect.Pointer:
			for _, element := range v.Seq2() {
				values = append(values, element)
			}
		case !v.IsNil():
			values = append(values, v.Elem())
		}
	}
	return values
}
