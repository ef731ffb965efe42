package storetest

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

// follow makes random calls on a store, and compares all results with those of a model that is made
// of maps.
func follow(t *testing.T, s Subject, byRow bool) {
	run := 0
	rapid.Check(t, func(t *rapid.T) {
		run++
		m := &model{s: s, byRow: byRow, held: map[string]Record{}, shown: map[string][]Entry{}, known: map[string][]Record{}}
		for _, suffix := range []string{"a", "A", "é %_'\x01"} {
			m.keys = append(m.keys, fmt.Sprintf("model-%d-%s", run, suffix))
		}
		defer m.deleteAll(t) // Or every run would list the keys of the earlier ones.
		t.Repeat(map[string]func(*rapid.T){
			"commit":  m.commit,
			"project": m.project,
			"delete":  m.delete,
			"":        m.check,
		})
		for _, m.touched = range m.keys {
			m.check(t)
		}
	})
}

// model has what a store must hold for the keys of one run.
type model struct {
	s       Subject
	byRow   bool // A projection that fails with a conflict has put its rows.
	keys    []string
	touched string // The key of the last call.
	entries int
	held    map[string]Record
	shown   map[string][]Entry
	known   map[string][]Record // Every record that a key ever had.
}

// neverGiven has fences that no record ever gets, some of them at the limits of the integers of
// databases.
var neverGiven = []Record{{}, {Fence: 1 << 40}, {Fence: 1 << 63}, {Fence: ^backends.Fence(0)}}

// draw returns the key and the record for a call. The record may be the one that is stored, an
// earlier one, or one that never was.
func (m *model) draw(t *rapid.T) (key string, read Record) {
	m.touched = rapid.SampledFrom(m.keys).Draw(t, "key")
	read = m.held[m.touched]
	if rapid.Bool().Draw(t, "stale") {
		read = rapid.SampledFrom(slices.Concat(neverGiven, m.known[m.touched])).Draw(t, "read")
	}
	return m.touched, read
}

// took reports whether a write had to succeed. It checks that it did, or else that it failed with a
// conflict.
func (m *model) took(t *rapid.T, key string, read Record, mayCreate bool, err error) bool {
	held := m.held[key].Fence
	want := read.Fence == held && (held != 0 || mayCreate)
	if want && err != nil || !want && !errors.Is(err, backends.ErrConflict) {
		t.Fatalf("%q: got %v for a write on fence %d while %d is held", key, err, read.Fence, held)
	}
	return want
}

// hold checks the record that is stored after a write, and that its fence is new.
func (m *model) hold(t *rapid.T, key string, got, want Record) {
	isOld := func(r Record) bool { return r.Fence == got.Fence }
	if got.Behind != want.Behind || !slices.Equal(got.Body.Entries, want.Body.Entries) || slices.ContainsFunc(append(m.known[key], Record{}), isOld) {
		t.Fatalf("%q: got %+v, want %+v with a new fence", key, got, want)
	}
	m.held[key] = got
	m.known[key] = append(m.known[key], got)
}

func (m *model) commit(t *rapid.T) {
	key, read := m.draw(t)
	next := Record{Body: read.Body, Behind: rapid.Bool().Draw(t, "behind")}
	if rapid.Bool().Draw(t, "adds") {
		m.entries++
		next.Body, _, _ = With(read.Body, Entry{ID: fmt.Sprint(m.entries), N: m.entries})
	}
	stored, err := m.s.Commit(t.Context(), key, read, next)
	if m.took(t, key, read, true, err) {
		next.Behind = next.Behind || m.held[key].Behind
		m.hold(t, key, stored, next)
	}
}

func (m *model) project(t *rapid.T) {
	key, read := m.draw(t)
	_, err := m.s.Project(t.Context(), key, read)
	took := m.took(t, key, read, false, err)
	for _, e := range read.Body.Entries {
		if (took || m.byRow) && !slices.Contains(m.shown[key], e) {
			m.shown[key] = append(m.shown[key], e)
		}
	}
	if took {
		got, err := m.s.Read(t.Context(), key)
		assert.Must(t, err)
		m.hold(t, key, got, Record{Body: read.Body})
	}
}

func (m *model) delete(t *rapid.T) {
	key, read := m.draw(t)
	if m.took(t, key, read, false, m.s.Delete(t.Context(), key, read)) {
		delete(m.held, key)
		delete(m.shown, key)
	}
}

func (m *model) deleteAll(t *rapid.T) {
	for key, record := range m.held {
		if err := m.s.Delete(t.Context(), key, record); err != nil {
			t.Errorf("%q: delete: %v", key, err)
		}
	}
}

// check compares the record and the view of the last call's key, and the listings.
func (m *model) check(t *rapid.T) {
	key := m.touched
	got, err := m.s.Read(t.Context(), key)
	want := m.held[key]
	if err != nil || got.Fence != want.Fence || got.Behind != want.Behind || !slices.Equal(got.Body.Entries, want.Body.Entries) {
		t.Fatalf("%q: got %+v, %v, want %+v", key, got, err, want)
	}
	if shown, err := m.s.Shown(t.Context(), key); err != nil || !slices.Equal(shown, m.shown[key]) {
		t.Fatalf("%q: got view %v, %v, want %v", key, shown, err, m.shown[key])
	}
	m.checkListing(t, m.s.Keys(t.Context()), func(r Record) bool { return r.Fence != 0 })
	m.checkListing(t, m.s.PendingKeys(t.Context()), Record.Pending)
}

func (m *model) checkListing(t *rapid.T, listing iter.Seq2[string, error], has func(Record) bool) {
	listed := map[string]int{}
	for key, err := range listing {
		assert.Must(t, err)
		listed[key]++
	}
	for _, key := range m.keys {
		if got, want := listed[key], map[bool]int{true: 1}[has(m.held[key])]; got != want {
			t.Fatalf("%q is listed %d times, want %d", key, got, want)
		}
	}
}
