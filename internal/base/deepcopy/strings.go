package deepcopy

import (
	"reflect"
	"strings"
	"sync"
)

// longString is the length from which inputs that share a string also share its copy. Otherwise a list of 2,000 inputs with
// one text of 100 kB would take 200 MB.
const longString = 256

// Submitted copies inputs whose callers may reuse even the memory of their strings, as fasthttp does. The inputs that one
// Submitted has copied must stay alive and unchanged while it is in use. The zero value is ready to use.
type Submitted struct {
	longStrings map[reference]string
}

// Detach replaces the target of pointer with the copy that [Input] makes of it, and copies its strings too. A slice that is
// as long as a large table keeps its strings.
func (s *Submitted) Detach(pointer any) {
	c := copier{forInput: true, copiesStrings: true, longStrings: s.longStrings}
	c.detachTarget(pointer)
	s.longStrings = c.longStrings
}

// detachString replaces the settable string v with a copy.
func (c *copier) detachString(v reflect.Value) {
	if v.Len() < longString {
		v.SetString(strings.Clone(v.String()))
		return
	}

	if c.longStrings == nil {
		c.longStrings = map[reference]string{}
	}

	ref := referenceOf(v)
	if _, seen := c.longStrings[ref]; !seen {
		c.longStrings[ref] = strings.Clone(v.String())
	}
	v.SetString(c.longStrings[ref])
}

// isFlat reports whether c has nothing to copy in a value of type t.
func (c *copier) isFlat(t reflect.Type) bool {
	if c.copiesStrings && hasString(t) {
		return false
	}
	return IsFlat(t)
}

// stringStructs caches hasString by struct type.
var stringStructs sync.Map

// hasString reports whether a value of type t has a string that is not behind a reference.
func hasString(t reflect.Type) bool {
	switch kind := t.Kind(); {
	case kind == reflect.Array:
		return hasString(t.Elem())
	case kind != reflect.Struct:
		return kind == reflect.String
	}

	if has, ok := stringStructs.Load(t); ok {
		return has.(bool)
	}

	has := false
	for i := range t.NumField() {
		has = has || hasString(t.Field(i).Type)
	}
	stringStructs.Store(t, has)
	return has
}
