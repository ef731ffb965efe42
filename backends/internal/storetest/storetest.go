// Package storetest has tests that all stores of this module share, beside those of the kit in the
// sim package. Every store runs [Test], and the other tests where they apply.
//
// The records are logs of entries, and the view shows the entries of the log. A [Subject] stands
// for a store with either kind of view, so that each test is written only once.
package storetest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Entry is an input, an entry of a log, and a row.
type Entry struct {
	ID string
	N  int
}

// Ident returns the identity of an entry.
func (e Entry) Ident() string { return e.ID }

// Log is the body of a record.
type Log struct{ Entries []Entry }

// Record is the record of a log.
type Record = backends.Record[Log]

// Of yields the rows of a log.
func Of(log Log) iter.Seq2[string, Entry] {
	return func(yield func(string, Entry) bool) {
		for _, e := range log.Entries {
			if !yield(e.ID, e) {
				return
			}
		}
	}
}

// Show returns the view of a log as one object.
func Show(log Log) []Entry { return log.Entries }

// With is the step: it returns log with e, and the position of e in it, from 1. If log holds e
// already, it is not added again.
func With(log Log, e Entry) (next Log, position int, changed bool) {
	if i := slices.IndexFunc(log.Entries, func(held Entry) bool { return held.ID == e.ID }); i >= 0 {
		return log, i + 1, false
	}
	return Log{Entries: append(slices.Clip(log.Entries), e)}, len(log.Entries) + 1, true
}

// Common has the methods that stores with either kind of view have.
type Common interface {
	backends.Store[string, Log]
	Keys(ctx context.Context) iter.Seq2[string, error]
	backends.Parker[string, Log]
	Parked(ctx context.Context) iter.Seq2[backends.Parked[string], error]
	Unpark(ctx context.Context, key string) error
	Delete(ctx context.Context, key string, read Record) error
}

// Views is a store with a view of one object per record, made with [Show].
type Views interface {
	Common
	backends.ViewStore[string, Log]
	View(ctx context.Context, key string) ([]Entry, bool, error)
	Compare(ctx context.Context, key string, record Record) (backends.Comparison[string], error)
}

// Rows is a store with a view of one row per entry, made with [Of] and [Entry.Ident].
type Rows interface {
	Common
	backends.RowStore[string, Log, string, Entry]
	Rows(ctx context.Context, key string) ([]Entry, error)
	Compare(ctx context.Context, key string, record Record) (backends.Comparison[string], error)
	RemoveRows(ctx context.Context, key string, record Record, ids []string) error
}

// Project is the type of a project function for projected.New.
type Project[R any] = func(R, context.Context, string, Record) (projected.Projection[string], error)

// Subject is a store under test, with either kind of view. Its calls end within [Patience].
type Subject struct {
	Common
	// Project brings the view up to date and clears the marker.
	Project func(ctx context.Context, key string, record Record) (projected.Projection[string], error)
	// Shown returns the entries that the view of key shows.
	Shown func(ctx context.Context, key string) ([]Entry, error)
}

// OfViews returns s as a subject.
func OfViews(s Views) Subject {
	return patient(Subject{
		Common: s,
		Project: func(ctx context.Context, key string, record Record) (projected.Projection[string], error) {
			return nil, s.Project(ctx, key, record)
		},
		Shown: func(ctx context.Context, key string) ([]Entry, error) {
			view, _, err := s.View(ctx, key)
			return view, err
		},
	})
}

// OfRows returns s as a subject that projected.Rows projects.
func OfRows(s Rows) Subject {
	return OfRowsBy(s, projected.Rows(
		func(r Record) iter.Seq2[string, Entry] { return Of(r.Body) }, Rows.Missing, Rows.Put, Rows.Clear))
}

// OfRowsBy is [OfRows] with another project function.
func OfRowsBy[R Rows](s R, project Project[R]) Subject {
	return patient(Subject{
		Common: s,
		Project: func(ctx context.Context, key string, record Record) (projected.Projection[string], error) {
			return project(s, ctx, key, record)
		},
		Shown: s.Rows,
	})
}

// Write returns a pipeline that adds entries to the logs of a subject, and projects them.
func Write(retry schedule.Schedule) projected.ProjectedWrite[Subject, *backends.Error, string, Entry, string, Record, int] {
	return projected.New(
		fold.New[*backends.Error](Entry.Ident, Subject.Read, backends.Step(With), Subject.Commit, retry),
		Record.Pending,
		func(s Subject, ctx context.Context, key string, record Record) (projected.Projection[string], error) {
			return s.Project(ctx, key, record)
		},
	)
}

// Pipeline returns [Write], provided with s.
func Pipeline(s Subject, retry schedule.Schedule) projected.Provided[*backends.Error, string, Entry, string, int] {
	return Write(retry).Provide(s)
}

// Test runs the tests that every store must pass, beside the kit of the sim package. For each kind,
// open must return an empty database.
func Test[DB any](t *testing.T, kinds []Kind[DB], open func(t *testing.T) DB) {
	for _, kind := range kinds {
		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel()
			s := kind.Of(open(t))
			assert.NoError(t, ended(t.Context(), s))
			checkLag(t, s)
			checkParked(t, s)
			follow(t, s, kind.byRow)
			checkPages(t, s)
		})
	}
}

// checkPages lists more keys than most stores read in one page, and projects some of them during
// the listing.
func checkPages(t *testing.T, s Subject) {
	const many = 260
	var all sync.WaitGroup
	for i := range many {
		all.Go(func() { add(t, s, fmt.Sprintf("page-%03d", i), Record{}, Entry{ID: "one"}) })
	}
	all.Wait()
	listed := 0
	for key, err := range s.PendingKeys(t.Context()) {
		if err != nil {
			t.Fatalf("listing: got %v, want keys", err)
		}
		if !strings.HasPrefix(key, "page-") {
			continue
		}
		if listed++; listed%20 == 0 {
			mustProject(t, s, key, read(t, s, key))
		}
	}
	assert.Equal(t, listed, many)
	for range s.Keys(t.Context()) {
		break
	}
}

// ended checks the errors of calls whose context has ended. The outcome must be unknown, because
// the store may have sent a write before.
func ended(ctx context.Context, s Subject) error {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	_, readErr := s.Read(ctx, "ended")
	_, commitErr := s.Commit(ctx, "ended", Record{}, Record{})
	_, projectErr := s.Project(ctx, "ended", Record{Fence: 1})
	for _, err := range []error{readErr, commitErr, projectErr, s.Delete(ctx, "ended", Record{Fence: 1})} {
		if e, ok := errors.AsType[*backends.Error](err); !ok || !errors.Is(e.Class, backends.ErrUnknown) {
			return fmt.Errorf("under an ended context: got %s, want an unknown outcome", fmt.Sprint(err))
		}
	}
	return nil
}

func entries(log Log, more ...Entry) Record {
	return Record{Body: Log{Entries: append(slices.Clip(log.Entries), more...)}, Behind: true}
}

// add commits read with one more entry.
func add(t *testing.T, s Subject, key string, read Record, e Entry) Record {
	t.Helper()
	stored, err := s.Commit(t.Context(), key, read, entries(read.Body, e))
	if err != nil {
		t.Fatalf("commit: got %v, want success", err)
	}
	return stored
}

func read(t *testing.T, s Subject, key string) Record {
	t.Helper()
	record, err := s.Read(t.Context(), key)
	if err != nil {
		t.Fatalf("read: got %v, want success", err)
	}
	return record
}

func mustProject(t *testing.T, s Subject, key string, record Record) {
	t.Helper()
	if left, err := s.Project(t.Context(), key, record); err != nil || len(left) > 0 {
		t.Fatalf("project: got %v, %v, want nothing left", left, err)
	}
}

func wantShown(t *testing.T, s Subject, key string, want ...Entry) {
	t.Helper()
	got, err := s.Shown(t.Context(), key)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("view of %s: got %v, %v, want %v", key, got, err, want)
	}
}

func collect(t *testing.T, keys iter.Seq2[string, error]) []string {
	t.Helper()
	var all []string
	for key, err := range keys {
		if err != nil {
			t.Fatalf("listing: got %v, want keys", err)
		}
		all = append(all, key)
	}
	slices.Sort(all)
	return all
}

func isPending(t *testing.T, s Subject, key string) bool {
	t.Helper()
	return slices.Contains(collect(t, s.PendingKeys(t.Context())), key)
}
