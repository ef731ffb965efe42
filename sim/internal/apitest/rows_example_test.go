package apitest_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

// roster is a record whose view has one row per name.
type roster struct {
	Revision int `json:"-"`
	Dirty    bool
	Names    []string
}

func (r roster) pending() bool { return r.Dirty }

// rows yields the ID and the row of each entry. Here both are the name.
func (r roster) rows() iter.Seq2[string, string] { return sim.EachName(r.Names) }

func nameID(name string) string { return name }

func enrol(r roster, name string) (roster, int, bool) {
	if at := slices.Index(r.Names, name); at >= 0 {
		return r, at, false
	}
	r.Names = append(slices.Clip(r.Names), name)
	r.Dirty = true
	return r, len(r.Names) - 1, true
}

func readRoster(b *bucket, ctx context.Context, key string) (roster, error) {
	found, err := b.Get(ctx, "records", key)
	if errors.Is(err, errNotFound) {
		return roster{}, nil
	}
	if err != nil {
		return roster{}, err
	}

	r := roster{Revision: found.revision}
	err = json.Unmarshal([]byte(found.value), &r)
	return r, err
}

func writeRoster(b *bucket, ctx context.Context, key string, read, next roster) (roster, error) {
	value, err := json.Marshal(next)
	if err != nil {
		return roster{}, err
	}
	next.Revision = read.Revision + 1
	return next, b.Update(ctx, "records", key, string(value), read.Revision)
}

func missingRows(b *bucket, ctx context.Context, key string, r roster) ([]string, error) {
	present, err := b.Names(ctx, "rows/"+key)
	hasRow := func(name string) bool { return slices.Contains(present, name) }
	return slices.DeleteFunc(slices.Clone(r.Names), hasRow), err
}

func putRows(b *bucket, ctx context.Context, key string, names []string) []error {
	errs := make([]error, len(names))
	for i, name := range names {
		if err := b.Create(ctx, "rows/"+key, name, "enrolled"); !errors.Is(err, backends.ErrConflict) {
			errs[i] = err
		}
	}
	return errs
}

func clearFlag(b *bucket, ctx context.Context, key string, read roster) error {
	next := read
	next.Dirty = false
	_, err := writeRoster(b, ctx, key, read, next)
	return err
}

func readRows(b *bucket, ctx context.Context, key string) ([]string, error) {
	return b.Names(ctx, "rows/"+key)
}

func pendingRosters(b *bucket, ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		records, err := b.List(ctx, "records")
		if err != nil {
			yield("", err)
			return
		}
		for key, record := range records {
			if strings.HasPrefix(record.value, `{"Dirty":true`) && !yield(key, nil) {
				return
			}
		}
	}
}

var commit = fold.New[*backends.Error](nameID, readRoster, enrol, writeRoster, schedule.Recurs(5))

var pipeline = projected.New(commit, roster.pending, projected.Rows(roster.rows, missingRows, putRows, clearFlag))

func TestRosterIsProjected(t *testing.T) {
	t.Parallel()
	outcomes, err := pipeline.Provide(newBucket()).Call(t.Context(), "choir", []string{"ann"})
	if err != nil || outcomes[0].Status != projected.Projected {
		t.Errorf("got %v, %v, want the input projected", outcomes, err)
	}
}

func TestRoster(t *testing.T) {
	t.Parallel()
	kit := sim.ForRows(commit, roster.pending, roster.rows, missingRows, putRows, clearFlag)
	kit.Open = func(*testing.T) *bucket { return newBucket() }
	kit.Failure = func() *backends.Error { return &backends.Error{Class: backends.ErrUnknown} }
	kit.Key = sim.AnyText
	kit.Input = func(_ string, n int) string { return sim.AnyText(n) }
	kit.Log = func(r roster) []string { return r.Names }
	kit.View, kit.PendingKeys = readRows, pendingRosters
	kit.VirtualTime, kit.Histories = true, 200
	kit.Test(t)
}
