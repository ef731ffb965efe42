package tables_test

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
	"github.com/goferry/goferry/internal/assert"
)

type common struct {
	Created time.Time `sheet:"created,optional"`
}

// Everything has a field of every type that a cell can hold.
type Everything struct {
	tables.Model `sheet:"Everything"`
	common
	Key     int64 `sheet:"key,key"`
	Text    string
	Yes     bool
	Small   int8
	Natural uint16
	Float   float64
	Single  float32
	Address netip.Addr
	Big     big.Int `sheet:"big"`
	Blank   int     `sheet:"blank,optional"`
	Skipped []int   `sheet:"-"`
}

// What is stored comes back as it was, or is refused with the name of its column and without its
// value.
func TestLosslessEncoding_ObjectsComeBack(t *testing.T) {
	in(t, func(w world) {
		service, err := w.server.Service(w.Context())
		assert.Must(w, err)
		queue := sheets.Open(service, w.id, sheets.Config{Tables: []sheets.Table{tables.Schema[Everything]()}})
		defer func() { assert.Must(w, queue.Close(w.Context())) }()
		assert.Must(w, queue.Initialize(w.Context()))
		all := tables.Of[Everything](tables.NewDB(queue))
		n := 0
		rapid.Check(t, func(rt *rapid.T) {
			n++
			want := Everything{
				Key:  int64(n) - 2,
				Text: rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{"", "=1+1", "007", "1-2", "'x", "TRUE"})).Draw(rt, "text"),
				Yes:  rapid.Bool().Draw(rt, "yes"), Small: rapid.Int8().Draw(rt, "small"), Natural: rapid.Uint16().Draw(rt, "natural"),
				Float: rapid.Float64().Draw(rt, "float"), Single: rapid.Float32().Draw(rt, "single"),
				Address: netip.AddrFrom4([4]byte{10, 0, 0, rapid.Byte().Draw(rt, "address")}),
				Blank:   rapid.IntRange(0, 2).Draw(rt, "blank"),
			}
			want.Big.SetInt64(rapid.Int64().Draw(rt, "big"))
			if rapid.Bool().Draw(rt, "dated") {
				want.Created = time.Unix(rapid.Int64Range(0, 1<<33).Draw(rt, "created"), 5000).UTC()
			}
			err := all.Insert(w.Context(), &want)
			if refused, ok := errors.AsType[*sheets.Error](err); ok {
				if !strings.Contains(refused.Detail, `column "Text"`) || !strings.ContainsAny(want.Text, "\x00\x1f") {
					rt.Fatalf("refused: %v", err)
				}
				return
			}
			assert.Must(w, err)
			got, err := all.Find(w.Context(), fmt.Sprint(want.Key))
			assert.Must(w, err)
			if !reflect.DeepEqual(*got, want) {
				rt.Errorf("got %+v, want %+v", *got, want)
			}
		})
	})
}

func TestLosslessEncoding_OffsetWithSeconds(t *testing.T) {
	in(t, func(w world) {
		service, err := w.server.Service(w.Context())
		assert.Must(w, err)
		queue := sheets.Open(service, w.id, sheets.Config{Tables: []sheets.Table{tables.Schema[Everything]()}})
		defer func() { assert.Must(w, queue.Close(w.Context())) }()
		assert.Must(w, queue.Initialize(w.Context()))
		all := tables.Of[Everything](tables.NewDB(queue))

		for offset, wantOffset := range map[int]int{53*60 + 28: 0, 3600: 3600} {
			created := time.Time{}.In(time.FixedZone("", offset))
			assert.Must(w, all.Insert(w.Context(), &Everything{Key: int64(offset), common: common{created}}))

			got, err := all.Find(w.Context(), fmt.Sprint(offset))
			assert.Must(w, err)
			_, gotOffset := got.Created.Zone()
			assert.Equal(w, got.Created.IsZero(), true)
			assert.Equal(w, gotOffset, wantOffset)
		}
	})
}

func TestLosslessEncoding_ValuesThatNoCellHolds(t *testing.T) {
	in(t, func(w world) {
		c := w.start()
		before := w.queued()
		for column, f := range map[string]func() error{
			"total":  func() error { return c.orders.Insert(w.Context(), &Order{Number: 1, Total: math.NaN()}) },
			"number": func() error { return c.orders.Insert(w.Context(), &Order{Number: 1 << 53}) },
			"user":   func() error { return c.orders.Insert(w.Context(), &Order{Number: 1, User: "secret\xff"}) },
			"id":     func() error { return c.users.Insert(w.Context(), &User{Name: "secret"}) },
		} {
			err, ok := errors.AsType[*sheets.Error](f())
			if !ok || !strings.Contains(err.Detail, fmt.Sprintf("column %q", column)) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%s: got %v, want an error that names the column only", column, err)
			}
		}
		if w.queued() != before {
			t.Error("something was sent")
		}
	})
}

// A cell that does not fit is named by its sheet, row and column, and never quoted. The other rows
// can be read.
func TestDriftIsNamed(t *testing.T) {
	in(t, func(w world) {
		c := w.start()
		assert.Must(w, c.users.Insert(w.Context(), &User{ID: "bob", Name: "Bob"}))
		wantDrift := func(err error, row int, column string) {
			t.Helper()
			drift, ok := errors.AsType[*sheets.Error](err)
			if !ok || drift.Code != sheets.CodeSchemaDrift || drift.Row != row || !strings.HasPrefix(drift.Sheet, "_typed_sheets_data_Users") ||
				!strings.Contains(drift.Detail, fmt.Sprintf("column %q", column)) || strings.Contains(err.Error(), "secret") {
				t.Errorf("got %v, want the sheet, row %d and column %q", err, row, column)
			}
		}
		for _, wrong := range []any{"secret", 1.5, true, 1e300} {
			w.edit("Users", func(tab *sheetstest.TabEditor) { tab.Set(1, 2, wrong) })
			_, err := c.users.Find(w.Context(), "ann")
			wantDrift(err, 2, "age")
		}
		var names []string
		for u, err := range c.users.All(w.Context()) {
			if err != nil {
				wantDrift(err, 2, "age")
				continue
			}
			names = append(names, u.Name)
		}
		if len(names) != 1 || names[0] != "Bob" {
			t.Errorf("the other rows: got %v, want Bob", names)
		}
		w.edit("Users", func(tab *sheetstest.TabEditor) { tab.SetRow(1, 1, 7, nil, "secret") })
		_, err := c.users.Find(w.Context(), "ann")
		wantDrift(err, 2, "_version")
		w.edit("Users", func(tab *sheetstest.TabEditor) { tab.Set(1, 3, 1) })
		w.wantName(c, "ann", "7") // A number where a text is meant.
		w.edit("Users", func(tab *sheetstest.TabEditor) { tab.Set(0, 1, "other") })
		_, err = c.users.Find(w.Context(), "ann")
		wantDrift(err, 1, "name")
	})
}

func TestFaultyTypes(t *testing.T) {
	t.Parallel()
	for want, schema := range map[string]func() sheets.Table{
		"int is not a struct":         tables.Schema[int],
		"does not embed tables.Model": tables.Schema[struct{ ID string }],
		"Users: no field": tables.Schema[struct {
			tables.Model `sheet:"Users"`
		}],
		"Users: field Tags of": tables.Schema[struct {
			tables.Model `sheet:"Users"`
			Tags         []string
		}],
		"field At of": tables.Schema[struct {
			tables.Model `sheet:"Users"`
			At           *time.Time
		}],
		"field Name of struct": tables.Schema[struct {
			tables.Model `sheet:"Users"`
			Name         string `sheet:"name,optinal"`
		}],
		"field B of struct": tables.Schema[struct {
			tables.Model `sheet:"Users"`
			A            string `sheet:"a"`
			B            string `sheet:"a"`
		}],
		"field Second of struct": tables.Schema[struct {
			tables.Model `sheet:"Users"`
			First        string `sheet:",key"`
			Second       string `sheet:",key"`
		}],
		"field V of struct": tables.Schema[struct {
			tables.Model `sheet:"Users"`
			V            int `sheet:"_version"`
		}],
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.HasPrefix(got, "tables: ") || !strings.Contains(got, want) {
					t.Errorf("panic: got %q, want %q", got, want)
				}
			}()
			schema()
		}()
	}
}

func TestSchema(t *testing.T) {
	t.Parallel()
	got := tables.Schema[Everything]()
	got.CheckEdit = nil // Functions are never equal.
	want := sheets.Table{Name: "Everything", Key: "key", Columns: []string{
		"created", "key", "Text", "Yes", "Small", "Natural", "Float", "Single", "Address", "big", "blank",
	}, Types: map[string]string{
		"created": "time,optional", "key": "int64", "Text": "string", "Yes": "bool", "Small": "int8", "Natural": "uint16",
		"Float": "float64", "Single": "float32", "Address": "string", "big": "string", "blank": "int,optional",
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestDateCells(t *testing.T) {
	type event struct {
		tables.Model `sheet:"Events"`
		ID           string    `sheet:"id,key"`
		At           time.Time `sheet:"at"`
		Zip          string    `sheet:"zip"`
	}
	in(t, func(w world) {
		assert.Must(w, w.server.Edit(w.id, func(e *sheetstest.Editor) {
			tab := e.AddTab("Events")
			tab.SetRow(0, 0, "id", "at", "zip")
			tab.SetRow(1, 0, "a", 45351.75, 10115)
			tab.SetRow(2, 0, "unix", 1.7e9)
		}))
		service, err := w.server.Service(w.Context())
		assert.Must(w, err)
		table := tables.Schema[event]()
		table.Edits = sheets.OverwriteEdits
		queue := sheets.Open(service, w.id, sheets.Config{Tables: []sheets.Table{table}})
		*w.opened = append(*w.opened, queue)
		if err := queue.Initialize(w.Context()); !errors.Is(err, &sheets.Error{Code: sheets.CodeSchemaDrift}) {
			w.Errorf("adopting a number that is no date: got %v, want schema drift", err)
		}
		assert.Must(w, w.server.Edit(w.id, func(e *sheetstest.Editor) { e.Tab("Events").Set(2, 1, 45351) }))
		assert.Must(w, queue.Initialize(w.Context()))
		w.edit("Events", func(tab *sheetstest.TabEditor) { tab.Set(2, 1, 1.7e9) })
		events := tables.Of[event](tables.NewDB(queue))
		if _, err := events.Find(w.Context(), "unix"); !errors.Is(err, &sheets.Error{Code: sheets.CodeSchemaDrift}) {
			w.Errorf("a number that is no date: got %v, want schema drift", err)
		}
		e, err := events.Find(w.Context(), "a")
		assert.Must(w, err)
		if want := time.Date(2024, 2, 29, 18, 0, 0, 0, time.UTC); !e.At.Equal(want) {
			w.Errorf("got %v, want %v", e.At, want)
		}
		for _, step := range []struct {
			add  time.Duration
			want any
		}{{0, 45351.75}, {6 * time.Hour, 45352.0}, {1, "2024-03-01T00:00:00.000000001Z"}} {
			e.At = e.At.Add(step.add)
			assert.Must(w, events.Update(w.Context(), e))
			if got := w.table("Events")[0]; got[1] != step.want || got[2] != 10115.0 {
				w.Errorf("after adding %v: got %#v, want %#v and the zip code as a number", step.add, got, step.want)
			}
		}
	})
}

func TestRowLargerThanATaskStaysWritable(t *testing.T) {
	in(t, func(w world) {
		c, name := w.start(), strings.Repeat("x", 50_000)
		w.edit("Users", func(tab *sheetstest.TabEditor) { tab.Set(1, 1, name) })
		assert.Must(w, w.birthday(c, "ann", false))
		u := w.find(c, "ann")
		if u.Age != 31 || u.Name != name {
			w.Errorf("got age %d and a name of %d bytes, want 31 and the same name", u.Age, len(u.Name))
		}
		assert.Must(w, c.users.Delete(w.Context(), u))
	})
}

func TestEditsMustDecode(t *testing.T) {
	in(t, func(w world) {
		c, table := w.start(), tables.Schema[User]()
		table.Edits = sheets.ImportEdits
		service, err := w.server.Service(w.Context())
		assert.Must(w, err)
		queue := sheets.Open(service, w.id, sheets.Config{Tables: []sheets.Table{table}})
		*w.opened = append(*w.opened, queue)
		assert.Must(w, queue.Initialize(w.Context()))
		assert.Must(w, queue.SyncProjection(w.Context(), "Users"))
		assert.Must(w, w.server.Edit(w.id, func(e *sheetstest.Editor) {
			e.Tab("Users").Set(1, 2, 30.5)
			e.Tab("Users").InsertRows(2, 1)
			e.Tab("Users").SetRow(2, 0, "bob", "Bob")
		}))
		assert.Must(w, queue.SyncProjection(w.Context(), "Users"))
		w.wantName(c, "bob", "Bob")
		if shown := fmt.Sprint(w.server.Rows(w.id, "Users")); w.find(c, "ann").Age != 30 || !strings.Contains(shown, "must be a whole number.") {
			w.Errorf("got %s, want the fractional age rejected with its reason", shown)
		}
	})
}
