package service

import (
	"reflect"
	"slices"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/service/envelope"
)

// hasZeroState reports whether cur has the state of a key without events. Once that state has been stored, it need not
// be Go's zero value any more: a decimal decodes "0" to a pointer, and a json.RawMessage keeps the bytes of null.
func (m *Model) hasZeroState(cur stream) bool {
	if reflect.ValueOf(cur.state).IsZero() {
		return true
	}

	// The stored JSON cannot decide, because fields may have been added since. But a state that was longer than the zero
	// state even without them need not be encoded.
	forms := m.zeroForms()
	couldBecome := func(form envelope.JSON) bool { return len(cur.State.State) <= len(form) }
	if cur.State.Version == m.Version && !slices.ContainsFunc(forms, couldBecome) {
		return false
	}

	encoded, err := m.tryEncodeState(cur.state)
	return err == nil && slices.Contains(forms, encoded)
}

// findZeroForms returns the JSON of the zero state before and after it has been read back. The two differ if decoding
// fills in defaults. A type may refuse to encode or decode its zero value, and then has fewer forms.
func (m *Model) findZeroForms() (forms []envelope.JSON) {
	var refusal error
	defer failure.Recover(&refusal)

	forms = append(forms, envelope.ZeroState)
	decoded, first, err := m.roundTrip(m.zero)
	if err != nil {
		return forms
	}
	forms = append(forms, first)

	second, err := m.encodeState(decoded)
	if err != nil {
		return forms
	}
	return append(forms, second)
}

// tryEncodeState is [Model.encodeState], but returns a panic as an error.
func (m *Model) tryEncodeState(state any) (_ envelope.JSON, err error) {
	defer failure.Recover(&err)

	return m.encodeState(state)
}
