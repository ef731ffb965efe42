package sheetstore_test

import (
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// fixture returns the cells of the tables in format 1, by the prefix of their sheets' titles. Never
// change the file: a new format gets a new one.
func fixture(t *testing.T) (cells map[string][][]any) {
	t.Helper()
	data, err := os.ReadFile("testdata/format1.json")
	assert.Must(t, err)
	assert.Must(t, json.Unmarshal(data, &cells))
	return cells
}

// title returns the first sheet whose title has the prefix.
func (b book) title(prefix string) string {
	for _, tab := range b.Tabs(b.id) {
		if strings.HasPrefix(tab.Title, prefix) {
			return tab.Title
		}
	}
	return ""
}

func (b book) restore(t *testing.T, cells map[string][][]any) {
	t.Helper()
	for prefix, rows := range cells {
		title := b.title(prefix)
		assert.Must(t, b.Edit(b.id, func(e *sheetstest.Editor) {
			e.Tab(title).InsertRows(1, len(rows))
			for i, row := range rows {
				e.Tab(title).SetRow(i, 0, row...)
			}
		}))
	}
}

// equals returns a check of a call's results.
func equals[T any](t *testing.T, want T) func(T, error) {
	return func(got T, err error) {
		t.Helper()
		assert.NoError(t, err)
		assert.DeepEqual(t, got, want)
	}
}

var fixtureRows = []durable.StoredRow{{ID: "r/1", Body: []byte("=1+1")}, {ID: "", Body: []byte{0xff}}}

func TestFormat1IsWritten(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		e, ctx := b.engine(t), t.Context()
		assert.Must(t, e.Settle(ctx, "a/b", commit(t, e, "a/b", 0, `{"n":1}`), []byte("7"), fixtureRows))
		assert.Must(t, e.Refuse(ctx, "\x00", commit(t, e, "\x00", 0, "base64:"), "why", true))
		assert.Must(t, e.Delete(ctx, "gone", commit(t, e, "gone", 0, "x")))
		time.Sleep(time.Until(time.Date(2000, 1, 2, 0, 0, 0, 0, time.UTC)))
		commit(t, e, "007", commit(t, e, "007", 0, "x"), "")
		for prefix, want := range fixture(t) {
			equals(t, want)(b.Rows(b.id, b.title(prefix)), nil)
		}
	})
}

func TestFormat1IsRead(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		b.restore(t, fixture(t))
		e, ctx := b.engine(t), t.Context()
		equals(t, durable.StoredRecord{Fence: 2, Body: []byte(`{"n":1}`)})(e.Read(ctx, "a/b"))
		equals(t, durable.StoredRecord{Fence: 2, Body: []byte("base64:"), Behind: true, Parked: true, Refusal: "why"})(e.Read(ctx, "\x00"))
		equals(t, durable.StoredRecord{Fence: 2, Body: []byte{}, Behind: true})(e.Read(ctx, "007"))
		equals(t, durable.StoredRecord{})(e.Read(ctx, "gone"))
		equals(t, []byte("7"))(e.View(ctx, "a/b"))
		equals(t, fixtureRows)(e.Rows(ctx, "a/b"))
		equals(t, []string{"r/1", ""})(e.Present(ctx, "a/b", []string{"r/1", "other", ""}))
		for listing, want := range map[durable.Listing][]string{
			durable.AllKeys: {"a/b", "\x00", "007"}, durable.PendingKeys: {"007"}, durable.ParkedKeys: {"\x00"},
		} {
			keys, _, err := e.List(ctx, listing, "")
			equals(t, want)(keys, err)
		}
		time.Sleep(time.Until(time.Date(2000, 1, 2, 1, 0, 0, 0, time.UTC)))
		equals(t, backends.Lag{Pending: 1, Parked: 1, Age: time.Hour})(e.Lag(ctx))
		equals(t, backends.Fence(3))(commit(t, e, "gone", 0, "again"), nil)
	})
}

func TestLaterFormatIsLeftAlone(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		cells := fixture(t)
		cells["_typed_sheets_data_accounts_"][1][7] = 2
		b.restore(t, cells)
		e := b.engine(t)
		_, read := e.Read(t.Context(), "a/b")
		for _, err := range []error{read, e.Delete(t.Context(), "a/b", 2)} {
			if !errors.Is(err, backends.ErrUndecodable) || !strings.Contains(err.Error(), "format 2") {
				t.Errorf("got %v, want an error that names format 2", err)
			}
		}
	})
}
