package apitest_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"slices"
	"strconv"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

// This file has a pipeline without a marker. Its store keeps a numbered list of commits for each key, so clearing a marker would
// take a second commit. Instead the view, which has one row per name, keeps a checkpoint: the number of commits that it includes.

// journal is the record: as much of a key's commits as one batch and its projection need.
type journal struct {
	Version    int      // The number of commits, which is also the fence.
	Checkpoint int      // The number of commits that the view had when the record was read.
	Waiting    []string // The names in the commits after the checkpoint.

	Earlier int            // The number of names in the commits up to the checkpoint.
	Found   map[string]int // The positions of those that the batch has too.
}

func (j journal) pending() bool { return j.Version > j.Checkpoint }

func (j journal) rows() iter.Seq2[string, string] { return sim.EachName(j.Waiting) }

// addToJournal is the step. Its result is the name's position among all names of the key.
func addToJournal(j journal, name string) (journal, int, bool) {
	if position, found := j.Found[name]; found {
		return j, position, false
	}
	if i := slices.Index(j.Waiting, name); i >= 0 {
		return j, j.Earlier + i, false
	}

	j.Waiting = append(slices.Clip(j.Waiting), name)
	return j, j.Earlier + len(j.Waiting) - 1, true
}

func readJournal(b *bucket, ctx context.Context, key string) (journal, error) {
	return readJournalFor(b, ctx, key, nil)
}

// readJournalFor reads the checkpoint before the commits, so that it is never ahead of them.
func readJournalFor(b *bucket, ctx context.Context, key string, ids []string) (journal, error) {
	checkpoint, _, err := readCheckpoint(b, ctx, key)
	if err != nil {
		return journal{}, err
	}
	commits, err := readCommits(b, ctx, key)
	if err != nil {
		return journal{}, err
	}

	j := journal{Version: len(commits), Checkpoint: checkpoint, Found: map[string]int{}}
	for i, names := range commits {
		if i >= checkpoint {
			j.Waiting = append(j.Waiting, names...)
			continue
		}

		for _, name := range names {
			if slices.Contains(ids, name) {
				j.Found[name] = j.Earlier
			}
			j.Earlier++
		}
	}
	return j, nil
}

// readCommits returns the names in each commit of a key.
func readCommits(b *bucket, ctx context.Context, key string) ([][]string, error) {
	items, err := b.List(ctx, "commits/"+key)
	if err != nil {
		return nil, err
	}

	commits := make([][]string, len(items))
	for i := range commits {
		if err := json.Unmarshal([]byte(items[strconv.Itoa(i+1)].value), &commits[i]); err != nil {
			return nil, err
		}
	}
	return commits, nil
}

// writeJournal creates the next commit, which fails if another writer has. It leaves the checkpoint alone.
func writeJournal(b *bucket, ctx context.Context, key string, read, next journal) (journal, error) {
	added, err := json.Marshal(next.Waiting[len(read.Waiting):])
	if err != nil {
		return journal{}, err
	}
	next.Version = read.Version + 1
	return next, b.Create(ctx, "commits/"+key, strconv.Itoa(next.Version), string(added))
}

// waitingRows need not ask the view, because putRows accepts a row that is there.
func waitingRows(_ *bucket, _ context.Context, _ string, j journal) ([]string, error) {
	return j.Waiting, nil
}

func readCheckpoint(b *bucket, ctx context.Context, key string) (checkpoint, revision int, err error) {
	found, err := b.Get(ctx, "checkpoints", key)
	if errors.Is(err, errNotFound) {
		return 0, 0, nil
	}
	if err != nil {
		return 0, 0, err
	}

	checkpoint, err = strconv.Atoi(found.value)
	return checkpoint, found.revision, err
}

// advanceCheckpoint moves the checkpoint to the version of j, and never back. Later commits stay pending.
func advanceCheckpoint(b *bucket, ctx context.Context, key string, j journal) error {
	checkpoint, revision, err := readCheckpoint(b, ctx, key)
	if err != nil || checkpoint >= j.Version {
		return err
	}
	return b.Update(ctx, "checkpoints", key, strconv.Itoa(j.Version), revision)
}

// pendingJournals yields the keys that have a commit after their checkpoint.
func pendingJournals(b *bucket, ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		versions, err := b.Sizes(ctx, "commits/")
		if err != nil {
			yield("", err)
			return
		}

		for key, version := range versions {
			checkpoint, _, err := readCheckpoint(b, ctx, key)
			if err != nil {
				yield("", err)
				return
			}
			if version > checkpoint && !yield(key, nil) {
				return
			}
		}
	}
}

var journalCommit = fold.New[*backends.Error](nameID, readJournal, addToJournal, writeJournal, schedule.Recurs(5)).For(readJournalFor)

var journalPipeline = projected.New(journalCommit, journal.pending, projected.Rows(journal.rows, waitingRows, putRows, advanceCheckpoint))

func TestJournalIsProjectedWithOneCommit(t *testing.T) {
	t.Parallel()
	b := newBucket()
	outcomes, err := journalPipeline.Provide(b).Call(t.Context(), "choir", []string{"ann"})
	if err != nil || outcomes[0].Status != projected.Projected {
		t.Errorf("got %v, %v, want the input projected", outcomes, err)
	}

	j, err := readJournal(b, t.Context(), "choir")
	if err != nil || j.pending() || j.Version != 1 {
		t.Errorf("got %+v, %v, want one commit that is not pending", j, err)
	}
}

func TestJournal(t *testing.T) {
	t.Parallel()
	kit := sim.ForRows(journalCommit, journal.pending, journal.rows, waitingRows, putRows, advanceCheckpoint)
	kit.Checkpointed = true
	kit.Log = func(j journal) []string { return j.Waiting }
	kit.Open = func(*testing.T) *bucket { return newBucket() }
	kit.Failure = func() *backends.Error { return &backends.Error{Class: backends.ErrUnknown} }
	kit.Key = sim.AnyText
	kit.Input = func(_ string, n int) string { return sim.AnyText(n) }
	kit.View, kit.PendingKeys = readRows, pendingJournals
	kit.VirtualTime, kit.Histories = true, 200
	kit.Test(t)
}
