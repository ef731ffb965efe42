package apitest_test

import (
	"context"
	"errors"
	"iter"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// payment is the row of all tests of ForOutbox, which is compiled again for each type of row. Some steps take it as input.
type payment struct {
	ID, Payer string
	Cents     int
	Note      string
	At        time.Time `json:",omitzero"`
}

func (p payment) id() string { return p.ID }

type tableRecord struct {
	body    []byte
	version int
	pending bool
}

func (r tableRecord) token() string {
	if r.version == 0 {
		return ""
	}
	return strconv.Itoa(r.version)
}

// The mistakes of a [fiveRequests].
const (
	getHidesErrors        = "Get takes an error for absence"
	getFailsIfAbsent      = "Get fails for an absent key"
	swapAlwaysCreates     = "Swap creates without a condition"
	swapIsUnmarked        = "Swap does not mark its conflicts"
	swapKeepsToken        = "Swap returns the old token"
	swapDropsFlag         = "Swap does not store the flag"
	insertReturnsNil      = "Insert returns nil for a success"
	insertOnlyNew         = "Insert fails for a row that is present"
	insertCutsOff         = "Insert writes only 25 rows"
	insertHidesErrors     = "Insert drops its errors"
	insertIgnoresRefusals = "Insert ignores unprocessed rows"
	findCutsOff           = "Find reads only 25 rows"
	findDropsField        = "Find loses a field"
	findIgnoresKey        = "Find returns the rows of any key"
	findInvents           = "Find returns zero rows for absent IDs"
	findHidesErrors       = "Find takes an error for absence"
	replacesBytes         = "keys lose the bytes that are not UTF-8"
	takesOnly25           = "requests are limited to 25"
	cannotFind            = "there is no Find"
)

// fiveRequests is an outbox.Table whose tokens are numbers. It has at most one mistake.
type fiveRequests struct {
	mistake string

	mu      sync.Mutex
	records map[string]tableRecord
	rows    map[[2]string]payment
	refused map[[2]string]bool
}

func refuseTableRow(table outbox.Table[payment], key, id string) (allow func()) {
	f := table.(*fiveRequests)
	set := func(refused bool) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.refused[[2]string{key, id}] = refused
	}

	set(true)
	return func() { set(false) }
}

// sent returns key as it reaches the store.
func (f *fiveRequests) sent(key string) string {
	if f.mistake == replacesBytes {
		return strings.ToValidUTF8(key, "\ufffd")
	}
	return key
}

func (f *fiveRequests) Get(ctx context.Context, key string) ([]byte, string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	record, exists := f.records[f.sent(key)]
	switch err := ctx.Err(); {
	case err != nil && f.mistake == getHidesErrors:
		return nil, "", nil
	case err != nil:
		return nil, "", err
	case !exists && f.mistake == getFailsIfAbsent:
		return nil, "", os.ErrNotExist
	}
	return record.body, record.token(), nil
}

func (f *fiveRequests) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	key = f.sent(key)
	held := f.records[key]
	switch err := ctx.Err(); {
	case err != nil:
		return "", err
	case held.token() == token, token == "" && f.mistake == swapAlwaysCreates:
	case f.mistake == swapIsUnmarked:
		return "", errors.New("precondition failed")
	default:
		return "", backends.ErrConflict
	}

	f.records[key] = tableRecord{body: body, version: held.version + 1, pending: pending && f.mistake != swapDropsFlag}
	if f.mistake == swapKeepsToken {
		return token, nil
	}
	return f.records[key].token(), nil
}

var errOver25 = errors.New("too many items")

func (f *fiveRequests) Insert(ctx context.Context, key string, entries []outbox.Entry[payment]) []error {
	f.mu.Lock()
	defer f.mu.Unlock()

	errs := make([]error, len(entries))
	for i, entry := range entries {
		_, present := f.rows[[2]string{key, entry.ID}]
		switch err := ctx.Err(); {
		case err != nil && f.mistake == insertHidesErrors, i >= 25 && f.mistake == insertCutsOff:
		case err != nil:
			errs[i] = err
		case len(entries) > 25 && f.mistake == takesOnly25:
			errs[i] = errOver25
		case f.refused[[2]string{key, entry.ID}]:
			if f.mistake != insertIgnoresRefusals {
				errs[i] = backends.ErrRefused
			}
		case present && f.mistake == insertOnlyNew:
			errs[i] = os.ErrExist
		default:
			f.rows[[2]string{key, entry.ID}] = entry.Row
		}
	}
	if f.mistake == insertReturnsNil {
		return nil
	}
	return errs
}

func (f *fiveRequests) Find(ctx context.Context, key string, ids []string) (map[string]payment, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	switch err := ctx.Err(); {
	case err != nil && f.mistake == findHidesErrors:
		return nil, nil
	case err != nil:
		return nil, err
	case f.mistake == cannotFind:
		return nil, errors.ErrUnsupported
	case len(ids) > 25 && f.mistake == takesOnly25:
		return nil, errOver25
	case len(ids) > 25 && f.mistake == findCutsOff:
		ids = ids[:25]
	case f.mistake == findIgnoresKey:
		key = sim.AnyText(0)
	}

	found := map[string]payment{}
	for _, id := range ids {
		row, present := f.rows[[2]string{key, id}]
		if f.mistake == findDropsField {
			row.Cents = 0
		}
		if present || f.mistake == findInvents {
			found[id] = row
		}
	}
	return found, nil
}

func (f *fiveRequests) PendingKeys(context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		f.mu.Lock()
		records := maps.Clone(f.records)
		f.mu.Unlock()

		for key, record := range records {
			if record.pending && !yield(key, nil) {
				return
			}
		}
	}
}

// delivered reads the rows of a key without Find, as the consumer of a topic would.
func delivered(table outbox.Table[payment], _ context.Context, key string) (ids []string, err error) {
	f := table.(*fiveRequests)
	f.mu.Lock()
	defer f.mu.Unlock()

	for at := range f.rows {
		if at[0] == key {
			ids = append(ids, at[1])
		}
	}
	slices.Sort(ids)
	return ids, nil
}

func testFiveRequests(t *testing.T, mistake string, config outbox.Config) {
	open := func(*testing.T) *fiveRequests {
		return &fiveRequests{
			mistake: mistake, records: map[string]tableRecord{}, rows: map[[2]string]payment{}, refused: map[[2]string]bool{},
		}
	}
	kit := sim.ForOutbox(open, config, func(id string) payment { return payment{Note: id, Cents: 1} })
	kit.VirtualTime, kit.Histories = true, 20
	kit.RefuseRow = refuseTableRow
	if mistake == cannotFind {
		kit.View = delivered
	}
	kit.Test(t)
}

func TestCorrectTablesPass(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit twice")
	}

	t.Run("with small limits", func(t *testing.T) {
		testFiveRequests(t, takesOnly25, outbox.Config{MaxRequest: 25, MaxRows: 2, MaxBytes: 100})
	})
	t.Run("a topic", func(t *testing.T) { testFiveRequests(t, cannotFind, outbox.Config{Window: 5}) })
}

func TestMistakesInFiveRequestsAreNamed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit many times")
	}

	for mistake, want := range map[string]string{
		getHidesErrors:        "Table.Get returned no record",
		getFailsIfAbsent:      "Table.Get of a new key",
		swapAlwaysCreates:     `Table.Swap with the stale token "" returned the error nil`,
		swapIsUnmarked:        "wraps backends.ErrConflict",
		swapKeepsToken:        "Table.Swap returned the token",
		swapDropsFlag:         "is pending, and the key is not listed",
		insertReturnsNil:      "returned 0 errors for 1 rows",
		insertOnlyNew:         "a row that is present is a success",
		insertCutsOff:         "for which Insert returned no error",
		insertHidesErrors:     "Table.Insert has hidden an error: after an Insert whose context had ended",
		findCutsOff:           "Table.Find of 100 IDs lacks the row",
		findDropsField:        "a duplicate would get a wrong result",
		findIgnoresKey:        "that input would be dropped",
		findInvents:           "that input would be dropped",
		findHidesErrors:       "Table.Find omitted rows",
		replacesBytes:         "share a record",
		insertIgnoresRefusals: "while the store refused the row",
		takesOnly25:           "MaxRequest sets the size",
	} {
		t.Run(mistake, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				testFiveRequests(t, mistake, outbox.Config{})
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

// The step of ForOutbox rejects nothing, so an input that is answered and not stored was dropped.
func TestPlayFindsATableThatDropsInputs(t *testing.T) {
	t.Parallel()

	for mistake, fails := range map[string]bool{"": false, findInvents: true} {
		table := &fiveRequests{mistake: mistake, records: map[string]tableRecord{}, rows: map[[2]string]payment{}}
		open := func(*testing.T) *fiveRequests { return table }
		kit := sim.ForOutbox(open, outbox.Config{}, func(id string) payment { return payment{Note: id} })

		history := kit.Play(table, sim.Scenario{Writers: []string{"ab", "bc"}}, func([]string) int { return 0 })

		pointsToTest := strings.Contains(history.String(), "Kit.Test checks each request")
		if (history.Err != nil) != fails || pointsToTest != fails {
			t.Errorf("with the mistake %q, got:\n%v", mistake, history)
		}
	}
}

func TestAReportOfThePipelineNamesTheMethodsOfATable(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		testFiveRequests(t, swapDropsFlag, outbox.Config{})
		return
	}
	mustGoRedSaying(t, "every_pending_key_is_listed", "a commit is Table.Swap")
}
