package durable_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim"
)

type rowStore = durable.RowStore[string, storetest.Log, string, storetest.Entry]

func newRows(engine durable.Engine) *rowStore {
	return durable.NewRows[string](engine, storetest.Of, storetest.Entry.Ident)
}

func TestKitOfViews(t *testing.T) {
	t.Parallel()
	kit := sim.ForViewStore(func(*testing.T) *storetest.NameViews { return storetest.OfNames(newMaps()) }, (*storetest.NameViews).View)
	kit.VirtualTime, kit.Histories = true, 1000
	kit.Test(t)
}

func TestKitOfRows(t *testing.T) {
	t.Parallel()
	kit := sim.ForRowStore(func(*testing.T) *storetest.NameRows { return storetest.OfNamesInRows(newMaps()) }, (*storetest.NameRows).Rows)
	kit.VirtualTime, kit.Histories = true, 1000
	kit.Test(t)
}

func TestStore(t *testing.T) {
	t.Parallel()
	enginetest.Records(t, func(string) durable.Engine { return newMaps() }, enginetest.Options{})
}

func TestNilArgumentsPanic(t *testing.T) {
	t.Parallel()
	engine := newMaps()
	tests := []struct {
		want string
		make func()
	}{
		{"durable: engine is nil", func() { durable.New[string](nil, storetest.Show) }},
		{"durable: New: view is nil", func() { durable.New[string, int, int](engine, nil) }},
		{"durable: engine is nil", func() { newRows(nil) }},
		{"durable: NewRows: of is nil", func() { durable.NewRows[string, int, string, int](engine, nil, nil) }},
		{"durable: engine is nil", func() { durable.NewLog[string, int, string, int](nil) }},
		{"durable: NewRows: id is nil", func() { durable.NewRows[string](engine, storetest.Of, nil) }},
	}
	for _, tt := range tests {
		assert.Equal[any](t, assert.Recovered(tt.make), tt.want)
	}
}

// An engine fails. The store's error has the engine's class and cause, and the operation and the
// key.
func TestFailures(t *testing.T) {
	t.Parallel()
	engine, cause := newMaps(), errors.New("cause")
	views, rows := durable.New[int](engine, storetest.Show), durable.NewRows[int](engine, storetest.Of, storetest.Entry.Ident)
	ended, cancel := context.WithCancel(t.Context())
	record := storetest.Record{Body: storetest.Log{Entries: []storetest.Entry{{ID: "a"}}}, Fence: 1}
	calls := []struct {
		op   string
		call func(context.Context) error
	}{
		{"read", func(ctx context.Context) error { _, err := views.Read(ctx, 7); return err }},
		{"commit", func(ctx context.Context) error { _, err := views.Commit(ctx, 7, record, record); return err }},
		{"project", func(ctx context.Context) error { return views.Project(ctx, 7, record) }},
		{"delete", func(ctx context.Context) error { return views.Delete(ctx, 7, record) }},
		{"refuse", func(ctx context.Context) error { return views.Refuse(ctx, 7, record, backends.Refusal{}) }},
		{"view", func(ctx context.Context) error { _, _, err := views.View(ctx, 7); return err }},
		{"compare", func(ctx context.Context) error { _, err := views.Compare(ctx, 7, record); return err }},
		{"clear", func(ctx context.Context) error { return rows.Clear(ctx, 7, record) }},
		{"missing", func(ctx context.Context) error { _, err := rows.Missing(ctx, 7, record); return err }},
		{"rows", func(ctx context.Context) error { _, err := rows.Rows(ctx, 7); return err }},
		{"put", func(ctx context.Context) error { return rows.Put(ctx, 7, []storetest.Entry{{}})[0] }},
		{"project", func(ctx context.Context) error { _, err := rows.ProjectRows(ctx, 7, record); return err }},
		{"compare", func(ctx context.Context) error { _, err := rows.Compare(ctx, 7, record); return err }},
		{"remove rows", func(ctx context.Context) error { return rows.RemoveRows(ctx, 7, record, []string{"a"}) }},
	}
	check := func(ctx context.Context, class, cause error) {
		for _, c := range calls {
			e, ok := errors.AsType[*backends.Error](c.call(ctx))
			if !ok || e.Op != c.op || e.Key != 7 || !errors.Is(e.Class, class) || !errors.Is(e.Err, cause) {
				t.Errorf("%s: got %v, want %v: %v", c.op, e, class, cause)
			}
		}
		for _, err := range views.Keys(ctx) {
			if e, ok := errors.AsType[*backends.Error](err); !ok || e.Op != "list" || e.Key != nil || !errors.Is(e.Class, class) {
				t.Errorf("list: got %v, want %v", err, class)
			}
		}
		_, err := views.Lag(ctx)
		if e, ok := errors.AsType[*backends.Error](err); !ok || e.Op != "lag" || e.Key != nil || !errors.Is(e.Class, class) {
			t.Errorf("lag: got %v, want %v", err, class)
		}
	}
	for _, class := range []error{backends.ErrConflict, backends.ErrRefused, backends.ErrUnknown} {
		engine.fail = &backends.Error{Op: "the engine's", Class: class, Err: cause}
		check(t.Context(), class, cause)
	}
	engine.fail = cause
	check(t.Context(), backends.ErrUnknown, cause)
	cancel()
	check(ended, backends.ErrUnknown, context.Canceled)
	engine.fail = nil // It is not even asked.
	clear(engine.rows)
	check(ended, backends.ErrUnknown, context.Canceled)
	if len(engine.records)+len(engine.rows)+len(engine.views) > 0 {
		t.Error("something was written after the end of the context")
	}
}

// The context ends during a commit. If the outcome is unknown the context's error is the cause; a
// conflict stays a conflict.
func TestContextThatEndsOnTheWay(t *testing.T) {
	t.Parallel()
	for _, class := range []error{backends.ErrConflict, backends.ErrUnknown} {
		ctx, cancel := context.WithCancel(t.Context())
		engine := newMaps()
		s := durable.New[string](ending{engine, cancel, class}, storetest.Show)
		_, err := s.Commit(ctx, "k", storetest.Record{}, storetest.Record{})
		if !errors.Is(err, class) || errors.Is(err, context.Canceled) != errors.Is(class, backends.ErrUnknown) {
			t.Errorf("got %v, want %v", err, class)
		}
	}
}

// ending is an engine that ends the context during a commit.
type ending struct {
	durable.Engine
	end   func()
	class error
}

func (e ending) Commit(context.Context, string, backends.Fence, durable.StoredRecord) (durable.StoredRecord, error) {
	e.end()
	return durable.StoredRecord{}, &backends.Error{Class: e.class}
}

// Another build wrote a record, a key, a view and a row that cannot be decoded. They stay as they
// are, and everything else can be read.
func TestUndecodable(t *testing.T) {
	t.Parallel()
	engine := newMaps()
	newer := []byte(`{"Entries":null,"Added":1}`)
	engine.records["1"] = durable.StoredRecord{Fence: 1, Behind: true, Body: newer}
	engine.records["01"] = durable.StoredRecord{Fence: 2, Behind: true}
	engine.records["2"] = durable.StoredRecord{Fence: 3, Behind: true, Body: []byte("{}")}
	engine.views["1"] = []byte("x")
	engine.rows["1"] = []durable.StoredRow{{ID: "a", Body: []byte("x")}}
	views, rows := durable.New[int](engine, storetest.Show), durable.NewRows[int](engine, storetest.Of, storetest.Entry.Ident)
	ctx := t.Context()
	_, readErr := views.Read(ctx, 1)
	_, _, viewErr := views.View(ctx, 1)
	_, rowsErr := rows.Rows(ctx, 1)
	for op, err := range map[string]error{"read": readErr, "view": viewErr, "rows": rowsErr} {
		e, ok := errors.AsType[*backends.Error](err)
		if !ok || e.Op != op || e.Key != 1 || !errors.Is(e.Class, backends.ErrRefused) || !errors.Is(err, backends.ErrUndecodable) {
			t.Errorf("%s: got %v, want ErrUndecodable naming the key", op, err)
		}
	}
	var keys []int
	for key, err := range views.PendingKeys(ctx) {
		if e, ok := errors.AsType[*backends.Error](err); ok {
			if e.Key != "01" || !errors.Is(err, backends.ErrUndecodable) {
				t.Errorf("listing: got %v, want ErrUndecodable naming 01", err)
			}
			continue
		}
		keys = append(keys, key)
	}
	if !slices.Equal(keys, []int{1, 2}) {
		t.Errorf("listed: got %v, want all that are keys", keys)
	}
	if _, err := views.Read(ctx, 2); err != nil {
		t.Errorf("another key: %v", err)
	}
	if held := engine.records["1"]; string(held.Body) != string(newer) || !held.Behind || held.Fence != 1 {
		t.Errorf("got %+v, want the record as it was", held)
	}
}

type point struct{ X, Y int }

// pointText encodes points as text. It is wrong for those with an X above 9: they get the text of
// another point.
var pointText = codec.Codec[point, string]{
	Encode: func(p point) (string, error) { return fmt.Sprintf("%d/%d", p.X%10, p.Y), nil },
	Decode: func(s string) (p point, err error) {
		_, err = fmt.Sscanf(s, "%d/%d", &p.X, &p.Y)
		return p, err
	},
}

func TestCodecs(t *testing.T) {
	t.Parallel()
	engine := newMaps()
	ctx := t.Context()
	bytes := codec.Codec[string, []byte]{
		Encode: func(s string) ([]byte, error) { return []byte(s), nil },
		Decode: func(b []byte) (string, error) { return string(b), nil },
	}
	empty := codec.Codec[string, []byte]{
		Encode: func(string) ([]byte, error) { return nil, nil },
		Decode: func(b []byte) (string, error) { return fmt.Sprint("decoded ", len(b)), nil },
	}
	s := durable.NewWith(engine, strings.ToUpper, durable.Codecs[point, string, string]{Keys: pointText, Bodies: bytes, Views: empty})
	record, err := s.Commit(ctx, point{1, 2}, backends.Record[string]{}, backends.Record[string]{Body: "body", Behind: true})
	assert.Must(t, errors.Join(err, s.Project(ctx, point{1, 2}, record)))
	if got, err := s.Read(ctx, point{1, 2}); got.Body != "body" || err != nil {
		t.Errorf("got %+v, %v, want the body", got, err)
	}
	if got, ok, err := s.View(ctx, point{1, 2}); got != "decoded 0" || !ok || err != nil {
		t.Errorf("got view %q, %v, %v, want an empty one", got, ok, err)
	}
	if _, err := s.Read(ctx, point{11, 2}); !errors.Is(err, backends.ErrRefused) {
		t.Errorf("a key that is stored as another: got %v, want it refused", err)
	}

	of := func(log []int) iter.Seq2[point, string] {
		return func(yield func(point, string) bool) {
			for _, x := range log {
				if !yield(point{X: x}, fmt.Sprint("row ", x)) {
					return
				}
			}
		}
	}
	id := func(row string) (p point) {
		fmt.Sscanf(row, "row %d", &p.X)
		return p
	}
	rows := durable.NewRowsWith(engine, of, id, durable.RowCodecs[string, []int, point, string]{IDs: pointText, Rows: bytes})
	logged, err := rows.Commit(ctx, "rows", backends.Record[[]int]{}, backends.Record[[]int]{Body: []int{1, 12, 3}, Behind: true})
	assert.Must(t, err)
	// The identity of one row cannot be stored. The others are written, and the record stays
	// pending.
	left, err := rows.ProjectRows(ctx, "rows", logged)
	if err != nil || len(left) != 1 || !errors.Is(left[point{X: 12}], backends.ErrRefused) {
		t.Errorf("got %v, %v, want the row of 12 left", left, err)
	}
	if got, err := rows.Rows(ctx, "rows"); !slices.Equal(got, []string{"row 1", "row 3"}) || err != nil {
		t.Errorf("rows: got %v, %v, want those of 1 and 3", got, err)
	}
	if got, err := rows.Read(ctx, "rows"); got.Fence != logged.Fence || !got.Behind || err != nil {
		t.Errorf("got %+v, %v, want it pending", got, err)
	}
	if errs := rows.Put(ctx, "rows", []string{"row 12", "row 5", "row 1"}); !errors.Is(errs[0], backends.ErrRefused) || errs[1] != nil || errs[2] != nil {
		t.Errorf("put: got %v, want the first refused", errs)
	}
	assert.ErrorIs(t, assert.Err(rows.Missing(ctx, "rows", logged)), backends.ErrRefused)
	// Rows that the view has already are not written again, so it does no harm that this build
	// cannot encode them.
	bytes.Encode = func(string) ([]byte, error) { return nil, errors.ErrUnsupported }
	mute := durable.NewRowsWith(engine, of, id, durable.RowCodecs[string, []int, point, string]{IDs: pointText, Rows: bytes})
	logged, err = mute.Commit(ctx, "rows", logged, backends.Record[[]int]{Body: []int{1, 3, 4}, Behind: true})
	assert.Must(t, err)
	if left, err := mute.ProjectRows(ctx, "rows", logged); err != nil || len(left) != 1 || !errors.Is(left[point{X: 4}], errors.ErrUnsupported) {
		t.Errorf("got %v, %v, want the row of 4 left", left, err)
	}
}

// Bodies and views that cannot be stored are refused for good, and nothing is written.
func TestUnencodable(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	none := backends.Record[float64]{}
	bodies := durable.New[string](newMaps(), func(f float64) float64 {
		if f == 2 {
			panic("two")
		}
		return math.NaN()
	})
	stored, err := bodies.Commit(ctx, "k", none, backends.Record[float64]{Body: 1})
	assert.Must(t, err)
	_, bodyErr := bodies.Commit(ctx, "other", none, backends.Record[float64]{Body: math.NaN()})
	for name, err := range map[string]error{
		"a body that is no number": bodyErr,
		"a view that is no number": bodies.Project(ctx, "k", stored),
		"a view that panics":       bodies.Project(ctx, "k", backends.Record[float64]{Body: 2, Fence: stored.Fence}),
	} {
		e, ok := errors.AsType[*backends.Error](err)
		if !ok || e.Key == nil || !errors.Is(err, backends.ErrRefused) || !errors.Is(err, backends.ErrInvalid) || !failure.IsPermanent(err) {
			t.Errorf("%s: got %v, want it refused for good, with the key", name, err)
		}
	}
	for key := range bodies.Keys(ctx) {
		if key != "k" {
			t.Errorf("got key %q, want k alone", key)
		}
	}
}

// Types that the default codecs do not take make the constructors panic, and so do codecs with one
// of their two functions.
func TestTypesAreRefusedAtOnce(t *testing.T) {
	t.Parallel()
	type hidden struct{ entries []string }
	engine := newMaps()
	length := func(h hidden) int { return len(h.entries) }
	tests := []struct {
		want string
		make func()
	}{
		{"float64 has no text", func() { durable.New[float64](engine, strings.ToUpper) }},
		{"hidden.entries is unexported", func() { durable.New[string](engine, length) }},
		{"hidden.entries is unexported", func() { durable.New[string](engine, func(string) hidden { return hidden{} }) }},
		{"codec of Keys has only one", func() {
			durable.NewWith(engine, length, durable.Codecs[point, hidden, int]{Keys: codec.Codec[point, string]{Encode: pointText.Encode}})
		}},
		{"codec of Views has only one", func() {
			durable.NewWith(engine, strings.ToUpper, durable.Codecs[string, string, string]{
				Views: codec.Codec[string, []byte]{Decode: func([]byte) (string, error) { return "", nil }},
			})
		}},
		{"point has no text", func() {
			durable.NewRows[string](engine, func([]int) iter.Seq2[point, int] { return nil }, func(int) point { return point{} })
		}},
		{"does not name a kind", func() { durable.CheckKind("a/b") }},
		{"does not name a kind", func() { durable.CheckKind("") }},
		{"does not name a kind", func() { durable.CheckKind(strings.Repeat("a", 65)) }},
	}
	for _, tt := range tests {
		assert.Panics(t, tt.want, tt.make)
	}
	durable.CheckKind("Accounts_2.new-" + strings.Repeat("a", 49))
}

// picky is an engine that takes at most so many rows at once (most), and none with a body of more
// bytes than longest.
type picky struct {
	durable.Engine
	longest, most int
}

func (p picky) check(rows []durable.StoredRow) error {
	switch tooLong := func(r durable.StoredRow) bool { return len(r.Body) > p.longest }; {
	case len(rows) > p.most:
		return &backends.Error{Class: backends.ErrRefused, Err: backends.ErrTooLarge}
	case slices.ContainsFunc(rows, tooLong):
		return &backends.Error{Class: backends.ErrRefused, Err: backends.ErrInvalid}
	}
	return nil
}

func (p picky) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	if err := p.check(rows); err != nil {
		return err
	}
	return p.Engine.Settle(ctx, key, fence, view, rows)
}

func (p picky) Put(ctx context.Context, key string, rows []durable.StoredRow) error {
	if err := p.check(rows); err != nil {
		return err
	}
	return p.Engine.Put(ctx, key, rows)
}

// A row that the database will never take, or that cannot be encoded, fails alone, and the other rows
// are put.
func TestPoisonousRows(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 50)
	const secret = "cannot be encoded"
	rows := codec.Codec[string, []byte]{
		Encode: func(s string) ([]byte, error) {
			if s == secret {
				return nil, errors.ErrUnsupported
			}
			return []byte(s), nil
		},
		Decode: func(b []byte) (string, error) { return string(b), nil },
	}
	for _, tt := range []struct {
		name string
		most int
		log  []string
		left []string
	}{
		{"one too long", 9, []string{"a", long, "b", "c"}, []string{long}},
		{"two too long", 9, []string{long, "a", "b", "c", long + "y"}, []string{long, long + "y"}},
		{"only one, too long", 9, []string{long}, []string{long}},
		{"one too long behind one that cannot be encoded", 9, []string{"a", secret, "b", long, "c"}, []string{secret, long}},
		{"too many at once", 2, []string{"a", "b", "c", "d", "e"}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			s := durable.NewRowsWith(picky{newMaps(), 20, tt.most}, sim.EachName, func(name string) string { return name },
				durable.RowCodecs[string, []string, string, string]{Rows: rows})
			record, err := s.Commit(ctx, "k", backends.Record[[]string]{}, backends.Record[[]string]{Body: tt.log, Behind: true})
			assert.Must(t, err)
			left, err := s.ProjectRows(ctx, "k", record)
			if err != nil || len(left) != len(tt.left) {
				t.Errorf("got %v, %v, want %d left", left, err, len(tt.left))
			}
			for _, name := range tt.left {
				if !failure.IsPermanent(left[name]) {
					t.Errorf("%s: got %v, want it refused for good", name, left[name])
				}
			}
			want := slices.DeleteFunc(slices.Clone(tt.log), func(name string) bool { return slices.Contains(tt.left, name) })
			if rows, err := s.Rows(ctx, "k"); err != nil || !slices.Equal(rows, want) {
				t.Errorf("got rows %v, %v, want all others, in their order", rows, err)
			}
			if held, err := s.Read(ctx, "k"); err != nil || held.Behind != (len(tt.left) > 0) {
				t.Errorf("got behind: %v, %v, want it if a row is left", held.Behind, err)
			}
			for i, err := range s.Put(ctx, "other", tt.log) {
				if (err != nil) != slices.Contains(tt.left, tt.log[i]) {
					t.Errorf("put %s: got %v", tt.log[i], err)
				}
			}
		})
	}
}

// breaking is an engine that takes two rows at once, and fails behind the first two.
type breaking struct {
	picky
	taken bool
}

func (b *breaking) Put(ctx context.Context, key string, rows []durable.StoredRow) error {
	err := b.check(rows)
	if err == nil && b.taken {
		return &backends.Error{Class: backends.ErrUnknown, Err: errors.ErrUnsupported}
	}
	b.taken = b.taken || err == nil
	return cmp.Or(err, b.picky.Put(ctx, key, rows))
}

// Rows are put in parts, and one of them fails for a reason that is not of a row. Then nothing is
// promised of any row, and the record stays pending.
func TestAPartOfTheRowsFails(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	engine := &breaking{picky: picky{newMaps(), 9, 2}}
	s := durable.NewRows[string](engine, sim.EachName, func(name string) string { return name })
	log := []string{"a", "b", "c", "d"}
	for i, err := range s.Put(ctx, "k", log) {
		if !errors.Is(err, backends.ErrUnknown) || !errors.Is(err, errors.ErrUnsupported) {
			t.Errorf("%s: got %v, want it unknown", log[i], err)
		}
	}
	record, err := s.Commit(ctx, "k", backends.Record[[]string]{}, backends.Record[[]string]{Body: log, Behind: true})
	assert.Must(t, err)
	if left, err := s.ProjectRows(ctx, "k", record); !errors.Is(err, backends.ErrUnknown) {
		t.Errorf("got %v, %v, want it unknown", left, err)
	}
	if held, err := s.Read(ctx, "k"); err != nil || !held.Behind {
		t.Errorf("got %+v, %v, want it pending", held, err)
	}
}

// A codec may write one value in several ways, and another build may have written what this one cannot
// read.
func TestComparedAsRead(t *testing.T) {
	t.Parallel()
	engine := newMaps()
	s := durable.New[string](engine, func(n int) int { return n })
	record, err := s.Commit(t.Context(), "k", backends.Record[int]{}, backends.Record[int]{Body: 5})
	assert.Must(t, err)
	for stored, right := range map[string]bool{"5": true, " 5": true, "6": false, "five": false} {
		engine.views["k"] = []byte(stored)
		if got, err := s.Compare(t.Context(), "k", record); got.IsRight() != right || err != nil {
			t.Errorf("%q: got %+v, %v, want right: %v", stored, got, err, right)
		}
	}
}
