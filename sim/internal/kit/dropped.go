package kit

import "github.com/goferry/goferry/failure"

// A record may drop an entry whose row is in the view. The laws then count that entry as a part of the log. What tells
// such an entry from one that a write has lost is the step: it still takes the entry's input for a duplicate.

// knownInputs is how many inputs every user's function must be able to make.
const knownInputs = 64

// dropped returns the entries of view that record has dropped. It returns none if one of them was lost instead.
// record must come from Read, which looks up the known inputs.
func (s *Store) dropped(key, record any, view []any) []any {
	if s.Rows == nil {
		return nil
	}

	gone := without(view, s.Log(record))
	if len(gone) == 0 || !s.findsDuplicates(key, record, setOf(gone)) {
		return nil
	}
	return gone
}

// findsDuplicates reports whether some known inputs have these IDs, and the step applies none of them to record.
func (s *Store) findsDuplicates(key, record any, ids map[any]bool) bool {
	var panicked error
	defer failure.Recover(&panicked)

	found := 0
	for n := 0; n < knownInputs && found < len(ids); n++ {
		if !ids[s.ID(key, n)] {
			continue
		}
		if _, changed := s.Step(record, key, n); changed {
			return false
		}
		found++
	}
	return found > 0
}

// withDropped adds the entries that the stored record has dropped to the log of a record.
func (s State) withDropped(log []any) []any {
	if len(s.dropped) == 0 {
		return log
	}
	return append(without(s.dropped, log), log...)
}
