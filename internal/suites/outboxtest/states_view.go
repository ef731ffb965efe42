package outboxtest

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// StatesView is an empty store that has the SQL view goferry_states.
type StatesView struct {
	Kind  func(name string) durable.Kind
	Query func(query string) string // It returns the only value of a query.
}

// Test checks what the view has in common on all databases. It must run in the folder of a store's module.
func (v StatesView) Test(t *testing.T) {
	v.showsEachOutbox(t)
	v.takesAnyBody(t)
	v.comparesWithRows(t)
}

func (v StatesView) state(kind, key string) string {
	return v.Query("SELECT coalesce(CAST(state AS text), 'NULL') FROM goferry_states WHERE kind = '" + kind + "' AND key = '" + key + "'")
}

func (v StatesView) showsEachOutbox(t *testing.T) {
	const want = `{"Entries":2,"Cents":12}`

	store := outbox.OnEngine[Receipt](v.Kind("accounts"))
	inTwoWrites := outbox.OnEngine[Receipt](InTwoWrites(v.Kind("accounts")))
	payments := []Payment{{ID: "a", Cents: 5}, {ID: "b", Cents: 7}}

	assert.Value(booking.Provide(store).Call(t.Context(), "one write", payments))
	assert.Value(booking.Provide(inTwoWrites).Call(t.Context(), "two writes", payments))
	assert.Value(booking.Fold.Provide(inTwoWrites).Call(t.Context(), "waiting", payments))
	assert.Value(outbox.New(Payment.Ident, Book, outbox.Config{Window: 5}).Provide(store).Call(t.Context(), "window", payments))

	for _, key := range []string{"one write", "two writes", "waiting", "window"} {
		assert.Equal(t, v.state("accounts", key), want)
	}

	WriteFormat2(t, outbox.OnEngine[Receipt](v.Kind("imports")))
	assert.Equal(t, v.Query("SELECT min(key) FROM goferry_states WHERE kind = 'imports'"), "opened") // "new" has no state.
}

func (v StatesView) takesAnyBody(t *testing.T) {
	tooDeep := strings.Repeat("[", 200_000) + strings.Repeat("]", 200_000)
	tests := map[string]struct{ body, want string }{
		"large number":  {`{"version":1,"state":12345678901234567890.10}`, "12345678901234567890.10"},
		"text":          {`{"version":1,"state":"é😀"}`, `"é😀"`},
		"null":          {`{"version":1,"state":null}`, "null"},
		"edited":        {`{"state": true, "version": 10 }`, "true"},
		"with order":    {`{"version":1,"state":2,"order":{"commits":"\n0123456789a","at":1}}`, "2"},
		"odd row":       {`{"outbox":[{"id":"\u0000","row":{"state":"\ud800"}}],"version":1,"state":2}`, "2"},
		"other field":   {`{"version":1,"state":"CA","city":"Fresno"}`, "NULL"},
		"no version":    {`{"state":2}`, "NULL"},
		"version 0":     {`{"version":0,"state":2}`, "NULL"},
		"named version": {`{"version":"1","state":2}`, "NULL"},
		"no state":      {`{"version":1}`, "NULL"},
		"array":         {`["state"]`, "NULL"},
		"scalar":        {`1`, "NULL"},
		"cut off":       {`{"version":1,"state":`, "NULL"},
		"zero byte":     {`{"version":1,"state":2}` + "\x00", "NULL"},
		"too deep":      {`{"version":1,"state":` + tooDeep + "}", "NULL"},
		"binary":        {"\xff\x13\x31", "NULL"},
		"empty":         {"", "NULL"},
	}

	for key, test := range tests {
		assert.Value(v.Kind("odd").Commit(t.Context(), key, 0, durable.StoredRecord{Body: []byte(test.body)}))

		got := v.state("odd", key)
		if got != test.want {
			t.Errorf("%s: got the state %.50q, want %q", key, got, test.want)
		}
	}
	assert.Equal(t, v.Query("SELECT CAST(count(*) AS text) FROM goferry_states WHERE state ->> 'Cents' IS NOT NULL"), "5")
}

// comparesWithRows runs the query of the manual.
func (v StatesView) comparesWithRows(t *testing.T) {
	manual := string(assert.Value(os.ReadFile("../../docs/rows.md")))
	query := regexp.MustCompile("(?s)## States of an outbox.*?```sql\n(.*?);").FindStringSubmatch(manual)[1]

	rows := []durable.StoredRow{{ID: "a", Body: []byte(`{"Cents":5000000000}`)}, {ID: "b", Body: []byte(`{"Cents":-4999999993}`)}}
	tests := map[string]struct {
		body string
		rows []durable.StoredRow
		want string
	}{
		"equal":     {`{"version":1,"state":{"Balance":7}}`, rows, "none"},
		"too high":  {`{"version":1,"state":{"Balance":9}}`, rows, "2"},
		"no rows":   {`{"version":1,"state":{"Balance":9}}`, nil, "9"},
		"no record": {"", rows, "-7"},
		"damaged":   {`{"version":`, rows, "-7"},
		"misspelt":  {`{"version":1,"state":{"balance":9}}`, nil, "NULL"},
	}

	wallets := v.Kind("wallets")
	for key, test := range tests {
		if test.body != "" {
			assert.Value(wallets.Commit(t.Context(), key, 0, durable.StoredRecord{Body: []byte(test.body)}))
		}
		if test.rows != nil {
			assert.Must(t, wallets.Put(t.Context(), key, test.rows))
		}

		got := v.Query("SELECT coalesce(max(coalesce(CAST(difference AS text), 'NULL')), 'none') FROM (" + query + ") AS found WHERE key = '" + key + "'")
		if got != test.want {
			t.Errorf("%s: got the difference %s, want %s", key, got, test.want)
		}
	}
}
