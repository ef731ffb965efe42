package backends

// index is a map that allocates nothing for its first key, because most calls have one input. Its zero
// value and a nil pointer are empty.
type index[K comparable, V any] struct {
	used  bool
	key   K
	value V
	more  map[K]V
}

func (x *index[K, V]) get(key K) (value V, ok bool) {
	switch {
	case x == nil:
	case x.used && x.key == key:
		return x.value, true
	default:
		value, ok = x.more[key]
	}
	return value, ok
}

func (x *index[K, V]) put(key K, value V) {
	switch {
	case !x.used || x.key == key:
		x.used, x.key, x.value = true, key, value
	case x.more == nil:
		x.more = map[K]V{key: value}
	default:
		x.more[key] = value
	}
}

func (x *index[K, V]) values(yield func(V) bool) {
	if x == nil || !x.used || !yield(x.value) {
		return
	}
	for _, value := range x.more {
		if !yield(value) {
			return
		}
	}
}
