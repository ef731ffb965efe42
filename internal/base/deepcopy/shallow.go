package deepcopy

import "reflect"

// settable returns the addressable v in a form that can be read and set, even if it is an unexported field.
func settable(v reflect.Value) reflect.Value {
	if v.CanSet() {
		return v
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}

// variableOf returns a settable, shallow copy of v.
func variableOf(v reflect.Value) reflect.Value {
	fresh := reflect.New(v.Type()).Elem()
	fresh.Set(v)
	return fresh
}

// shallowCopy returns a pointer, a slice or a map like ref that refers to a shallow copy of its target.
func shallowCopy(ref reflect.Value) reflect.Value {
	var fresh reflect.Value
	switch t := ref.Type(); t.Kind() {
	case reflect.Pointer:
		fresh = reflect.New(t.Elem()).Convert(t)
	case reflect.Slice:
		fresh = reflect.MakeSlice(t, ref.Len(), ref.Len())
	default:
		fresh = reflect.MakeMapWithSize(t, ref.Len())
	}

	copyTarget(fresh, ref)
	return fresh
}

// copyTarget copies what one pointer, slice or map refers to into the target of another.
func copyTarget(to, from reflect.Value) {
	switch to.Kind() {
	case reflect.Pointer:
		to.Elem().Set(from.Elem())
	case reflect.Slice:
		reflect.Copy(to, from)
	default:
		copyEntries(to, from, func(reflect.Value) {})
	}
}

// copyEntries copies the entries of the map from into the map to, after detach has had each element that is not flat. It reuses
// one key and one element, which saves three allocations for each entry.
func copyEntries(to, from reflect.Value, detach func(element reflect.Value)) {
	key := reflect.New(to.Type().Key()).Elem()
	element := reflect.New(to.Type().Elem()).Elem()
	flat := IsFlat(element.Type())

	for entries := from.MapRange(); entries.Next(); {
		key.SetIterKey(entries)
		element.SetIterValue(entries)

		if !flat {
			detach(element)
		}

		to.SetMapIndex(key, element)
	}
}
