package apitest_test

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// The stores in this file hide the error of a lost connection, and report that of an ended context.

// lostRequests is the name of the subtest that cuts connections.
const lostRequests = "lost_requests_and_replies"

var sulking = webClient{sulks: 20 * time.Millisecond}

// carelessAPI hides the errors of some requests of a [stateAPI].
type carelessAPI struct {
	stateAPI
	// The names with this prefix are read as absent, or as present and empty, or are saved as if they existed, or as if it had worked.
	absent, empty, exists, saved string
	only                         error // If it is set, no other error is hidden.
}

func (c carelessAPI) hides(ctx context.Context, err error, name, prefix string) bool {
	if c.only != nil && !errors.Is(err, c.only) {
		return false
	}

	lost := err != nil && !errors.Is(err, backends.ErrConflict) && ctx.Err() == nil
	return lost && prefix != "" && strings.HasPrefix(name, prefix)
}

func (c carelessAPI) Get(ctx context.Context, name string) ([]byte, string, error) {
	value, etag, err := c.stateAPI.Get(ctx, name)
	switch {
	case c.hides(ctx, err, name, c.absent):
		return nil, "", nil
	case c.hides(ctx, err, name, c.empty):
		return []byte("{}"), "unknown", nil
	}
	return value, etag, err
}

func (c carelessAPI) Save(ctx context.Context, name string, value []byte, etag string) error {
	err := c.stateAPI.Save(ctx, name, value, etag)
	switch {
	case c.hides(ctx, err, name, c.exists):
		return backends.ErrConflict
	case c.hides(ctx, err, name, c.saved):
		return nil
	}
	return err
}

// GetMany makes a request for each name if some are read carelessly.
func (c carelessAPI) GetMany(ctx context.Context, names []string) (map[string][]byte, error) {
	if c.absent == "" && c.empty == "" {
		return c.stateAPI.GetMany(ctx, names)
	}

	values := map[string][]byte{}
	for _, name := range names {
		value, etag, err := c.Get(ctx, name)
		if err != nil {
			return nil, err
		}
		if etag != "" {
			values[name] = value
		}
	}
	return values, nil
}

// chunkedTable makes requests of 25 rows, and returns only the error of the last one.
type chunkedTable struct {
	stateTable
	finds, inserts bool
}

func (c chunkedTable) Find(ctx context.Context, key string, ids []string) (found map[string]payment, err error) {
	if !c.finds {
		return c.stateTable.Find(ctx, key, ids)
	}

	found = map[string]payment{}
	for chunk := range slices.Chunk(ids, 25) {
		var rows map[string]payment
		rows, err = c.stateTable.Find(ctx, key, chunk)
		maps.Copy(found, rows)
	}
	return found, err
}

func (c chunkedTable) Insert(ctx context.Context, key string, entries []outbox.Entry[payment]) []error {
	if !c.inserts {
		return c.stateTable.Insert(ctx, key, entries)
	}

	var err error
	for chunk := range slices.Chunk(entries, 25) {
		err = errors.Join(c.stateTable.Insert(ctx, key, chunk)...)
	}
	return slices.Repeat([]error{err}, len(entries))
}

func (c chunkedTable) wrap(table stateTable) outbox.Table[payment] {
	c.stateTable = table
	return c
}

// unsureTable compares a token only if it can read the record.
type unsureTable struct{ stateTable }

func (u unsureTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	if _, _, err := u.read(ctx, key); err != nil {
		latest, _, _ := u.read(ctx, key)
		token = latest.Token
	}
	return u.stateTable.Swap(ctx, key, token, body, pending)
}

// halvingTable returns what it has got of a record that was cut off.
type halvingTable struct{ stateTable }

func (h halvingTable) Get(ctx context.Context, key string) ([]byte, string, error) {
	body, token, err := h.stateTable.Get(ctx, key)
	if _, isCutOff := errors.AsType[*json.SyntaxError](err); isCutOff {
		return []byte(`{"version":`), "unknown", nil
	}
	return body, token, err
}

// withCommit gives a table a sixth request that drops the errors of its rows.
func withCommit(table stateTable) outbox.Table[payment] {
	return outbox.Atomic(table, func(ctx context.Context, key, token string, body []byte, entries []outbox.Entry[payment]) (string, error) {
		next, err := table.Swap(ctx, key, token, body, false)
		if err == nil {
			table.Insert(ctx, key, entries)
		}
		return next, err
	})
}

// webTable is a table on a server of its own.
type webTable struct {
	client   webClient
	careless carelessAPI
	config   outbox.Config
	wrap     func(stateTable) outbox.Table[payment] // It may be nil.
}

func (w webTable) test(t *testing.T) {
	address := serveStates(t)
	dial := func(t *testing.T, address string) outbox.Table[payment] {
		api := w.careless
		api.stateAPI = w.client.dial(t, address)

		if w.wrap == nil {
			return stateTable{api}
		}
		return w.wrap(stateTable{api})
	}

	open := func(t *testing.T) outbox.Table[payment] { return dial(t, address) }
	row := func(id string) payment { return payment{Note: id, Cents: 1} }

	kit := sim.ForOutbox(open, w.config, row)
	kit.View = sim.ForOutbox(open, outbox.Config{}, row).View // With a Window there is no default.
	kit.Server.Address, kit.Server.Dial = func(*testing.T) string { return address }, dial
	kit.Test(t)
}

// overTheWeb returns the test of a kit of buckets whose requests can lose their connections.
func overTheWeb[S any](kit *sim.Kit[*bucket, *backends.Error, string, string, string, S, int], client webClient) func(*testing.T) {
	return func(t *testing.T) {
		address, shared := serveStates(t), newBucket()
		kit.Server.Address = func(*testing.T) string { return address }
		kit.Server.Dial = func(t *testing.T, address string) *bucket { return client.dial(t, address).carrying(shared) }
		kit.Test(t)
	}
}

func readOrAbsent(b *bucket, ctx context.Context, key string) (roster, error) {
	r, _ := readRoster(b, ctx, key)
	return r, endedContext(ctx)
}

func endedContext(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return &backends.Error{Class: backends.ErrUnknown, Err: ctx.Err()}
}

// createOrAssume drops the error of the write that creates a record.
func createOrAssume(b *bucket, ctx context.Context, key string, read, next roster) (roster, error) {
	stored, err := writeRoster(b, ctx, key, read, next)
	if read.Revision == 0 && !errors.Is(err, backends.ErrConflict) {
		return stored, endedContext(ctx)
	}
	return stored, err
}

func putOrAssume(b *bucket, ctx context.Context, key string, names []string) []error {
	putRows(b, ctx, key, names)
	return slices.Repeat([]error{endedContext(ctx)}, len(names))
}

// replaceViewOrAssume drops the error of the write of a view that exists.
func replaceViewOrAssume(b *bucket, ctx context.Context, key string, r roster) error {
	shown, err := readWhole(b, ctx, key)
	if err != nil || len(shown) == 0 {
		return errors.Join(err, writeWhole(b, ctx, key, r))
	}

	writeWhole(b, ctx, key, r)
	return endedContext(ctx)
}

// overwriteUnreadView takes a view that it cannot read for an empty one.
func overwriteUnreadView(b *bucket, ctx context.Context, key string, r roster) error {
	if _, err := readWhole(b, ctx, key); err != nil {
		return overwriteWhole(b, ctx, key, r)
	}
	return writeWhole(b, ctx, key, r)
}

func TestHiddenErrorsAreNamed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("cuts hundreds of connections")
	}

	halving := func(table stateTable) outbox.Table[payment] { return halvingTable{table} }
	unsure := func(table stateTable) outbox.Table[payment] { return unsureTable{table} }
	pipeline := func(v variant) func(*testing.T) { return overTheWeb(v.kit(), webClient{}) }

	tests := []struct {
		name       string
		test       func(*testing.T)
		want, hint string
	}{
		{"Get takes it for no record", webTable{careless: carelessAPI{absent: "record"}}.test, "Table.Get returned no error", "Return every other error"},
		{"Get does so with a Window", webTable{careless: carelessAPI{absent: "record"}, config: outbox.Config{Window: 5}}.test, "Table.Get returned no error", ""},
		{"Get ignores the status", webTable{client: webClient{gateway: true, ignoresStatus: true}}.test, "Table.Get returned no error", "HTTP status"},
		{"Get returns half a record", webTable{client: webClient{ignoresBodyError: true}, wrap: halving}.test, "Table.Get returned a part of the record", "reply's body"},
		{"Find takes it for no row", webTable{careless: carelessAPI{absent: "row"}}.test, "Table.Find missed the entry", "a failed item as absent"},
		{"Find does so after three retries", webTable{careless: carelessAPI{absent: "row"}, client: webClient{retries: 3}}.test, "Table.Find missed", ""},
		{"Find does so after ten retries", webTable{careless: carelessAPI{absent: "row"}, client: webClient{retries: 10}}.test, "Table.Find missed", ""},
		{"Find ignores the end of a stream", webTable{client: webClient{ignoresStreamError: true}}.test, "Table.Find missed the entry", "rows.Err"},
		{"Find takes it for an empty row", webTable{careless: carelessAPI{empty: "row"}}.test, "Table.Find returned the row", ""},
		{"Find drops that of a chunk", webTable{wrap: chunkedTable{finds: true}.wrap}.test, "Table.Find missed the entry", ""},
		{"Insert drops that of a chunk", webTable{wrap: chunkedTable{inserts: true}.wrap}.test, "Table.Insert reported the entries", ""},
		{"Insert takes it for a row that exists", webTable{careless: carelessAPI{exists: "row"}}.test, "Table.Insert reported the entries", "failed create"},
		{"Insert does so after retries", webTable{careless: carelessAPI{exists: "row"}, client: webClient{retries: 2}}.test, "Table.Insert reported", ""},
		{"Swap drops it", webTable{careless: carelessAPI{saved: "record"}}.test, "Table.Swap returned no error", "transaction's Commit"},
		{"Swap skips its comparison", webTable{wrap: unsure}.test, "Table.Swap was to create a record, and overwrote one", ""},

		{"Read takes it for no record", pipeline(variant{read: readOrAbsent}), "Read returned []", ""},
		{"ReadFor takes it for no rows", overTheWeb(dropping{lookUpHides: true}.kit(), webClient{}), "ReadFor missed the entry", ""},
		{"ReadFor does so, and its pool then refuses", overTheWeb(dropping{lookUpHides: true}.kit(), sulking), "ReadFor missed the entry", ""},
		{"ReadFor takes it for all rows", overTheWeb(dropping{lookUpInvents: true}.kit(), webClient{}), "so its input would be dropped", ""},
		{"only Read takes it for no record", overTheWeb(dropping{readHides: true}.kit(), webClient{}), "cut, Read returned []", ""},
		{"Write drops that of a create", pipeline(variant{write: createOrAssume}), "Write returned no error", ""},
		{"missing takes it for a row", pipeline(variant{missing: missingIfNotFound}), "but the view lacks", ""},
		{"put drops it", pipeline(variant{put: putOrAssume}), "put returned no error for the rows", ""},
		{"clear skips its comparison", pipeline(variant{clear: clearUnlessKnownStale}), "after clear of an older record", ""},
		{"Project drops that of an update", pipeline(variant{project: thenClear(replaceViewOrAssume)}), "Project, or the put that it calls, reported", ""},
		{"Project takes it for no view", pipeline(variant{project: thenClear(overwriteUnreadView)}), "Project of an older record removed", ""},
		{"Read panics", pipeline(variant{read: readOrPanic}), "the store panicked", ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.test(t)
				return
			}

			t.Parallel()
			mustGoRedSaying(t, lostRequests, test.want, test.hint)
		})
	}
}

func TestAHiddenErrorOfTheSixthRequestIsNamed(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		webTable{wrap: withCommit}.test(t)
		return
	}
	mustGoRedSaying(t, "six_requests$/^"+lostRequests, "the commit of outbox.Atomic left a record that is not pending")
}

func clearUnlessKnownStale(b *bucket, ctx context.Context, key string, r roster) error {
	if _, err := readRoster(b, ctx, key); err != nil {
		return clearLatest(b, ctx, key, r)
	}
	return clearFlag(b, ctx, key, r)
}

func readOrPanic(b *bucket, ctx context.Context, key string) (roster, error) {
	r, err := readRoster(b, ctx, key)
	if err != nil {
		panic("the reply is nil")
	}
	return r, nil
}

func putAtMost25(b *bucket, ctx context.Context, key string, names []string) []error {
	if len(names) > 25 {
		panic("too many rows")
	}
	return putRows(b, ctx, key, names)
}

func TestClientsThatHideNoErrorPass(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("cuts thousands of connections")
	}

	for name, test := range map[string]func(*testing.T){
		"a table":                     webTable{}.test,
		"a table that retries":        webTable{client: webClient{retries: 3}}.test,
		"a table that never gives up": webTable{client: webClient{retries: 1000}}.test,
		"a table behind a gateway":    webTable{client: webClient{gateway: true}}.test,
		"a table that greets":         webTable{client: webClient{greetings: 2}}.test,
		"a pool that refuses":         overTheWeb(variant{}.kit(), sulking),
		"a put for RowsChunked":       overTheWeb(variant{put: putAtMost25}.kit(), webClient{}),
		"rows that are dropped":       overTheWeb(dropping{}.kit(), webClient{}),
		"a second object":             overTheWeb(variant{project: projectWhole}.kit(), webClient{}),
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test(t)
				return
			}

			t.Parallel()
			said, err := runPart(t, lostRequests)
			if err != nil {
				t.Fatalf("got %v:\n%s", err, said)
			}
			assert.Matches(t, said, `--- PASS: \S+/`+lostRequests, `sim: of [1-9]\d* calls with a fault`)
		})
	}
}
