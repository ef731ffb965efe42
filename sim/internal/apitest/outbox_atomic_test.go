package apitest_test

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// The mistakes of a [sixRequests], beside those of a [fiveRequests].
const (
	commitSkipsRows       = "commit skips the rows that exist"
	commitSkipsSomeRows   = "commit fails only if all rows exist"
	commitChecksFirstRow  = "commit checks only the first ID"
	commitInsertsIfStale  = "commit inserts although the token is stale"
	commitKeepsRecord     = "commit stores the record although a row fails"
	commitKeepsRows       = "commit keeps the rows before one that fails"
	commitIgnoresToken    = "commit has no condition"
	commitAlwaysCreates   = "commit creates without a condition"
	commitRecreates       = "commit ignores the token of an absent key"
	commitIsUnmarked      = "commit does not mark its conflicts"
	commitKeepsToken      = "commit returns the old token"
	commitShortensID      = "commit shortens a long ID"
	commitDropsField      = "commit loses a field"
	commitUsesOtherKey    = "commit stores its rows under another key"
	commitSetsFlag        = "commit leaves the key pending"
	commitCutsOff         = "commit writes only 25 rows"
	commitCutsBody        = "commit shortens a long body"
	commitHidesLimit      = "commit does not mark a body as too large"
	commitIgnoresRefusals = "commit ignores unprocessed rows"
	commitHidesErrors     = "commit drops its errors"
	commitAlwaysFails     = "commit always fails"
	commitTakesOnly2      = "commit is limited to 2 rows" // This is no mistake.
)

const longestID, longestBody = 255, 60_000

// sixRequests is a table with limits, and with the request of outbox.Atomic.
type sixRequests struct{ fiveRequests }

func newSixRequests(mistake string) *sixRequests {
	return &sixRequests{fiveRequests{
		mistake: mistake, records: map[string]tableRecord{}, rows: map[[2]string]payment{}, refused: map[[2]string]bool{},
	}}
}

func (s *sixRequests) Find(ctx context.Context, key string, ids []string) (map[string]payment, error) {
	if slices.ContainsFunc(ids, func(id string) bool { return len(id) > longestID }) {
		return nil, backends.ErrTooLarge
	}
	return s.fiveRequests.Find(ctx, key, ids)
}

func (s *sixRequests) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	if len(body) > longestBody {
		return "", backends.ErrTooLarge
	}
	return s.fiveRequests.Swap(ctx, key, token, body, pending)
}

func (s *sixRequests) commit(ctx context.Context, key, token string, body []byte, entries []outbox.Entry[payment]) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch err := ctx.Err(); {
	case err != nil && s.mistake == commitHidesErrors:
		return "", nil
	case err != nil:
		return "", err
	case s.mistake == commitAlwaysFails, len(entries) > 2 && s.mistake == commitTakesOnly2:
		return "", errors.ErrUnsupported
	case len(body) <= longestBody:
	case s.mistake == commitCutsBody:
		body = body[:longestBody]
	case s.mistake == commitHidesLimit:
		return "", os.ErrInvalid
	default:
		return "", backends.ErrTooLarge
	}

	rows, rowsErr := s.newRows(key, entries)
	if err := s.checkToken(key, token); err != nil {
		if s.mistake == commitInsertsIfStale {
			maps.Copy(s.rows, rows)
		}
		return "", err
	}

	if rowsErr == nil || s.mistake == commitKeepsRecord {
		s.records[key] = tableRecord{body: body, version: s.records[key].version + 1, pending: s.mistake == commitSetsFlag}
	}
	if rowsErr == nil || s.mistake == commitKeepsRows {
		maps.Copy(s.rows, rows)
	}
	if s.mistake == commitKeepsToken {
		return token, rowsErr
	}
	return s.records[key].token(), rowsErr
}

func (s *sixRequests) checkToken(key, token string) error {
	switch held := s.records[key].token(); {
	case held == token, s.mistake == commitIgnoresToken:
		return nil
	case token == "" && s.mistake == commitAlwaysCreates, held == "" && s.mistake == commitRecreates:
		return nil
	case s.mistake == commitIsUnmarked:
		return errors.New("precondition failed")
	}
	return backends.ErrConflict
}

// newRows returns the rows to insert. With an error, it returns those before the one that has failed.
func (s *sixRequests) newRows(key string, entries []outbox.Entry[payment]) (map[[2]string]payment, error) {
	rows := map[[2]string]payment{}
	for i, entry := range entries {
		switch s.mistake {
		case commitShortensID:
			entry.ID = entry.ID[:min(len(entry.ID), longestID)]
		case commitDropsField:
			entry.Row.Cents = 0
		case commitUsesOtherKey:
			key = "other"
		}

		at := [2]string{key, entry.ID}
		_, present := s.rows[at]
		skips := s.mistake == commitSkipsRows || s.mistake == commitSkipsSomeRows || i > 0 && s.mistake == commitChecksFirstRow

		switch {
		case len(entry.ID) > longestID:
			return rows, backends.ErrTooLarge
		case present && !skips:
			return rows, os.ErrExist
		case s.refused[at] && s.mistake != commitIgnoresRefusals:
			return rows, backends.ErrRefused
		case present, s.refused[at], i >= 25 && s.mistake == commitCutsOff:
		default:
			rows[at] = entry.Row
		}
	}

	if len(rows) == 0 && s.mistake == commitSkipsSomeRows {
		return nil, os.ErrExist
	}
	return rows, nil
}

// testSixRequests returns the number of tables whose sixth request was called.
func testSixRequests(t *testing.T, mistake string, config outbox.Config) (used int) {
	var current *sixRequests
	open := func(*testing.T) outbox.Table[payment] {
		table := newSixRequests(mistake)
		current = table

		count := sync.OnceFunc(func() { used++ })
		return outbox.Atomic(table, func(ctx context.Context, key, token string, body []byte, entries []outbox.Entry[payment]) (string, error) {
			count()
			return table.commit(ctx, key, token, body, entries)
		})
	}

	kit := sim.ForOutbox(open, config, func(id string) payment { return payment{Note: id, Cents: 1} })
	kit.VirtualTime, kit.Histories = true, 20
	if mistake == "" || mistake == commitIgnoresRefusals {
		kit.RefuseRow = func(_ outbox.Table[payment], key, id string) func() {
			return refuseTableRow(&current.fiveRequests, key, id)
		}
	}
	if config.Window > 0 {
		kit.View = func(_ outbox.Table[payment], ctx context.Context, key string) ([]string, error) {
			return delivered(&current.fiveRequests, ctx, key)
		}
	}

	kit.Test(t)
	return used
}

func TestCorrectAtomicTablesPass(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit several times")
	}

	t.Run("with the defaults", func(t *testing.T) {
		if used := testSixRequests(t, "", outbox.Config{}); used < 10 {
			t.Errorf("only %d parts of the test have used the sixth request", used)
		}
	})
	t.Run("with small transactions", func(t *testing.T) {
		testSixRequests(t, commitTakesOnly2, outbox.Config{})
	})
	t.Run("without Find", func(t *testing.T) { testSixRequests(t, cannotFind, outbox.Config{Window: 5, MaxRequest: 1}) })
}

func TestMistakesInTheSixthRequestAreNamed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit many times")
	}

	for mistake, want := range map[string]string{
		commitSkipsRows:       "Atomic succeeded although ID 1 of 1 had a row",
		commitSkipsSomeRows:   "Atomic succeeded although ID 1 of 3 had a row",
		commitChecksFirstRow:  "Atomic succeeded although ID 2 of 3 had a row",
		commitInsertsIfStale:  "Atomic inserted rows although the token was stale",
		commitKeepsRecord:     "Atomic stored the record although ID 1 of 1 had a row",
		commitKeepsRows:       "Atomic inserted rows although ID 2 of 3 had a row",
		commitIgnoresToken:    "Atomic succeeded although the token was stale",
		commitAlwaysCreates:   `Atomic succeeded although the token was ""`,
		commitRecreates:       "Atomic succeeded although it had a token and the key had no record",
		commitIsUnmarked:      "when the token was stale, want one that wraps backends.ErrConflict",
		commitKeepsToken:      "want the same new one",
		commitShortensID:      "Atomic succeeded although Find rejects one of the IDs",
		commitDropsField:      "Atomic stores a row differently from Insert",
		commitSetsFlag:        "Atomic left its key pending",
		commitCutsOff:         "Atomic succeeded, and the table lacks row 26 of 100",
		commitCutsBody:        "Atomic accepted a state with 70,000 bytes",
		commitHidesLimit:      "did not wrap backends.ErrTooLarge",
		commitIgnoresRefusals: "Atomic succeeded, and the table lacks row 2 of 2",
		commitHidesErrors:     "Atomic got a context that had ended",
		commitAlwaysFails:     "Atomic failed for one new row",
		swapDropsFlag:         "is pending, and the key is not listed",
	} {
		t.Run(mistake, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				testSixRequests(t, mistake, outbox.Config{})
				return
			}

			t.Parallel()
			said, err := failElsewhere(t)
			if err == nil || !strings.Contains(said, want) {
				t.Errorf("got %v, want a failure with %q:\n%s", err, want, said)
			}
		})
	}
}

func TestAStepPassesOnAnAtomicTable(t *testing.T) {
	t.Parallel()
	step := func(sum int, p payment) (int, payment, error) { return sum + p.Cents, p, nil }
	payments := rapid.Map(rapid.StringMatching("[a-z]{2}"), func(id string) payment { return payment{ID: id, Cents: 1} })

	for _, window := range []int{0, 2} {
		table := newSixRequests("")
		write := outbox.New(payment.id, step, outbox.Config{CacheBytes: 1 << 20, Window: window})

		kit := sim.ForOutboxStep(write, payments)
		kit.Table, kit.Length = outbox.Atomic(table, table.commit), -1
		kit.Test(t)
	}
}
