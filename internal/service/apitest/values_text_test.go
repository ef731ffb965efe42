package apitest_test

import (
	"strings"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/testenv/arrange"
)

// byInitials sums deposits by the first three bytes of a name, which may end in the middle of a character.
func byInitials() goferry.Definition[map[string]int, Transfer, Transfer] {
	decide := func(_ map[string]int, deposit Transfer) ([]Transfer, error) { return []Transfer{deposit}, nil }

	return goferry.Define("initials", decide, func(sums map[string]int, deposit Transfer) map[string]int {
		if sums == nil {
			sums = map[string]int{}
		}
		sums[deposit.To[:3]] += deposit.Cents
		return sums
	})
}

// Law ReadableData.
func TestAStateWithInvalidTextIsNotStored(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := byInitials()
		d.Lanes.Linger = arrange.Linger
		s := open(t, db, d)

		submit(t, s, "k", 1, Transfer{"Zoë", 100}, goferry.ErrInvalid)
		arrange.OneBatch(t,
			func() { submit(t, s, "k", 2, Transfer{"\ufffd", 100}, nil) },
			func() { submit(t, s, "k", 3, Transfer{"Zoë", 5}, goferry.ErrInvalid) },
			func() { submit(t, s, "k", 4, Transfer{"\ufffd", 5}, nil) },
		)

		wantState(t, open(t, db, d), "k", map[string]int{"\ufffd": 105})
	})
}

// Law ReadableData.
func TestAWindowWithInvalidTextIsNotStored(t *testing.T) {
	type window = fold.Recent[string, int]
	decide := func(_ window, id []byte) ([][]byte, error) { return [][]byte{id}, nil }
	d := goferry.Define("window", decide, func(w window, id []byte) window { return w.Add(string(id), len(w.IDs()), 9) })

	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, d)
		submit(t, s, "k", 1, []byte("caf\xe9"), goferry.ErrInvalid)
		submit(t, s, "k", 2, []byte("caf\xe9"), goferry.ErrInvalid)
		wantState(t, s, "k", window{})

		// A build that did not refuse the ID has stored it twice.
		store(t, logsOf(s), "damaged", envelope.Entry{}, "{\"ids\":[\"caf\ufffd\",\"caf\ufffd\"],\"outputs\":[7,8]}")
		submit(t, s, "damaged", 1, []byte("caf\xe9"), goferry.ErrInvalid)
		submit(t, s, "damaged", 2, []byte("tea"), nil)
		wantState(t, s, "damaged", window{}.Add("caf\ufffd", 7, 9).Add("tea", 1, 9))
	})
}

func TestAnUndecodableStateIsReportedWithoutItsKeys(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, byInitials())
		store(t, logsOf(s), "k", envelope.Entry{}, `{"ann@example.com":"100"}`)

		_, err := s.Submit(t.Context(), "k", "1", Transfer{"Bob", 1})

		assert.ErrorIs(t, err, backends.ErrUndecodable)
		if strings.Contains(err.Error(), "ann@") {
			t.Errorf("got %v, want no key of the map", err)
		}
	})
}
