package apitest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim"
)

type (
	journalKit        = sim.Kit[*bucket, *backends.Error, string, string, string, journal, int]
	journalProjection = func(*bucket, context.Context, string, journal) error
)

// journals is the store of journals with some functions replaced. It has rows unless project is set.
type journals struct {
	send    func(context.Context, func()) error
	clear   journalProjection
	project journalProjection

	invariant func(*bucket, context.Context, string, journal) error
}

func (v journals) kit() *journalKit {
	if v.send == nil {
		v.send = sendUnlessEnded
	}
	if v.clear == nil {
		v.clear = advanceCheckpoint
	}

	kit := sim.ForRows(journalCommit, journal.pending, journal.rows, waitingRows, putRows, v.clear)
	kit.View = readRows
	if v.project != nil {
		commit := journalCommit
		commit.Read, commit.ReadFor = readWholeJournal, nil
		kit = sim.ForProjected(projected.WholeRecord(commit, journal.pending, v.project))
		kit.View = readWhole
	}

	fillIn(kit)
	kit.Open = func(*testing.T) *bucket {
		b := newBucket()
		b.send = v.send
		return b
	}
	kit.Log = func(j journal) []string { return j.Waiting }
	kit.PendingKeys, kit.Invariant = pendingJournals, v.invariant
	kit.Checkpointed, kit.Histories = true, 20
	return kit
}

// readWholeJournal returns all names as waiting, because a view of one object is made from all of them.
func readWholeJournal(b *bucket, ctx context.Context, key string) (journal, error) {
	checkpoint, _, err := readCheckpoint(b, ctx, key)
	if err != nil {
		return journal{}, err
	}
	commits, err := readCommits(b, ctx, key)
	return journal{Version: len(commits), Checkpoint: checkpoint, Waiting: slices.Concat(commits...)}, err
}

// inTurn returns a projection that makes two writes.
func inTurn[S any](first, second func(*bucket, context.Context, string, S) error) func(*bucket, context.Context, string, S) error {
	return func(b *bucket, ctx context.Context, key string, record S) error {
		if err := first(b, ctx, key, record); err != nil {
			return err
		}
		return partlyWritten(second(b, ctx, key, record))
	}
}

func writeNewerView(b *bucket, ctx context.Context, key string, j journal) error {
	return writeWhole(b, ctx, key, roster{Names: j.Waiting})
}

// advanceIfUnmoved refuses a record unless the checkpoint is still the one that was read with it.
func advanceIfUnmoved(b *bucket, ctx context.Context, key string, j journal) error {
	checkpoint, revision, err := readCheckpoint(b, ctx, key)
	switch {
	case err != nil:
		return err
	case checkpoint != j.Checkpoint || !j.pending():
		return &backends.Error{Op: "advance", Class: backends.ErrConflict}
	}
	return b.Update(ctx, "checkpoints", key, strconv.Itoa(j.Version), revision)
}

// deleteJournal empties the commits of a key and adds one more, so that no version comes back.
func deleteJournal(b *bucket, ctx context.Context, key string, read journal) error {
	var conflict error
	err := b.request(ctx, func() {
		commits := b.folders["commits/"+key]
		if len(commits) != read.Version {
			conflict = &backends.Error{Op: "delete", Class: backends.ErrConflict}
			return
		}

		for version := 1; version <= read.Version+1; version++ {
			commits[strconv.Itoa(version)] = item{"[]", 1}
		}
		b.folders["checkpoints"][key] = item{strconv.Itoa(len(commits)), b.folders["checkpoints"][key].revision + 1}
		delete(b.folders, "rows/"+key)
	})
	return errors.Join(err, conflict)
}

// sendSlowly ignores its context, so only a race gets between two requests.
func sendSlowly(_ context.Context, apply func()) error {
	time.Sleep(10 * time.Microsecond)
	apply()
	return nil
}

// withTotal returns a clear that first stores the version in the view, as a total would be. It keeps a higher one if careful.
func withTotal(careful bool) journalProjection {
	return inTurn(func(b *bucket, ctx context.Context, key string, j journal) error {
		if careful {
			return advanceCheckpoint(b, ctx, totalOf+key, j)
		}
		return setCheckpoint(b, ctx, totalOf+key, j)
	}, advanceCheckpoint)
}

// totalOf is the prefix of the key under which a total is stored like a checkpoint.
const totalOf = "\x00total/"

func totalIsCurrent(b *bucket, ctx context.Context, key string, j journal) error {
	total, _, err := readCheckpoint(b, ctx, totalOf+key)
	if err == nil && total != j.Version {
		return fmt.Errorf("the total is %d, want %d", total, j.Version)
	}
	return err
}

func TestCheckedCheckpoints_CorrectOnesPass(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit many times")
	}

	deleting := journals{}.kit()
	deleting.Delete = deleteJournal

	kits := map[string]*journalKit{
		"rows":                             journals{}.kit(),
		"rows that can be deleted":         deleting,
		"rows and a total":                 journals{clear: withTotal(true), invariant: totalIsCurrent}.kit(),
		"rows ignore the context":          journals{send: sendSlowly}.kit(),
		"a late clear is refused":          journals{clear: advanceIfUnmoved}.kit(),
		"whole records":                    journals{project: inTurn(writeNewerView, advanceCheckpoint)}.kit(),
		"whole records ignore the context": journals{project: inTurn(writeNewerView, advanceCheckpoint), send: sendSlowly}.kit(),
		"a late projection is refused":     journals{project: inTurn(writeNewerView, advanceIfUnmoved)}.kit(),
	}
	for name, kit := range kits {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			same := func(_ *testing.T, b *bucket) *bucket { return b }
			kit.Reopen, kit.SecondHandle, kit.Histories = same, same, 200
			kit.Test(t)
		})
	}
}

// No mistake needs the simulation or a lucky seed to be found, so the kits have only 20 histories.
func TestCheckedCheckpoints_WrongOnesAreNamed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit many times")
	}

	const (
		movesBack  = `law "a checkpoint only moves forwards" broken: `
		passes     = `law "a checkpoint passes only what the view has" broken: `
		overwrites = `law "a late projection leaves a newer view as it is" broken: `
		overtaken  = `the projection of the latest record succeeded while that of an older one was running`
	)

	tests := []struct {
		name  string
		store journals
		want  string
	}{
		{"a clear moves it back", journals{clear: setCheckpoint}, movesBack + `.* the clear of w1 has made it pending again`},
		{"a projection moves it back", journals{project: inTurn(writeNewerView, setCheckpoint)}, movesBack + `.* the project of w1 has made it pending again`},
		{"a clear moves it back while a commit waits", journals{clear: setIfPending}, movesBack + `the clear of w1 has made the entries \["b" "c"\] wait again`},
		{"a clear compares and writes in two steps", journals{clear: compareThenSet}, movesBack + overtaken},
		{"that clear ignores its context", journals{clear: compareThenSet, send: sendSlowly}, movesBack + overtaken},
		{"a projection compares and writes in two steps", journals{project: inTurn(writeNewerView, compareThenSet)}, movesBack + overtaken},
		{"that projection ignores its context", journals{project: inTurn(writeNewerView, compareThenSet), send: sendSlowly}, movesBack + overtaken},

		{"a clear moves it to the latest commit", journals{clear: advanceToLatest}, passes + `after the clear of w2 the entries \["b" "c"\] wait no longer`},
		{"a projection moves it to the latest commit", journals{project: inTurn(writeNewerView, advanceToLatest)}, passes + `after the project of w2 the entries \["b" "c"\] wait no longer`},
		{"a clear moves it one commit too far", journals{clear: advanceOneMore}, passes},
		{"a projection moves it before it writes the view", journals{project: inTurn(advanceCheckpoint, writeNewerView)}, passes},

		{"a projection replaces any view", journals{project: inTurn(writeAnyView, advanceCheckpoint)}, overwrites + `the project of w1 has changed the view from \["a" "b" "c"\] to \["a" "b"\]`},
		{"a projection compares only the checkpoint", journals{project: writeViewIfAhead}, overwrites + overtaken},
		{"it does so and ignores its context", journals{project: writeViewIfAhead, send: sendSlowly}, overwrites + overtaken},
		{"a clear replaces all rows", journals{clear: inTurn(replaceRows, advanceCheckpoint)}, overwrites + `the clear of w1 has changed the view`},
		{"a clear replaces a newer total", journals{clear: withTotal(false), invariant: totalIsCurrent}, `only_moves_forwards .*\n.*law "a finished view stays as it is" broken: .* the total is 2, want 3`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.store.kit().Test(t)
				return
			}

			t.Parallel()
			said, _ := failElsewhere(t)
			assert.Matches(t, said, test.want)
		})
	}
}

func TestARefusedCheckpointIsToldOfTheField(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		kit := journals{}.kit()
		kit.Checkpointed = false
		kit.Test(t)
		return
	}

	said, _ := failElsewhere(t)
	assert.Contains(t, said, `law "a stale projection is refused" broken`, "set Kit.Checkpointed")
}

func TestCheckpointedListsWhatItDoesNotDemand(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit")
	}

	const variable = "GOFERRY_SIM_CHECKPOINTED"
	if os.Getenv(variable) != "" {
		journals{}.kit().Test(t)
		return
	}
	mustReport(t, t.Name(), "", variable+"=yes", `refusals of late projections +Checkpointed`, `the contents of the view +needs Invariant`)
}

func TestOtherKitsIgnoreCheckpointed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit")
	}

	const variable = "GOFERRY_SIM_CHECKPOINTED"
	if os.Getenv(variable) != "" {
		kit := sim.ForLogStore(func(*testing.T) *logVariant {
			return &logVariant{LogStore: memory.NewLog[string, int, string, string]()}
		})
		kit.Checkpointed, kit.VirtualTime, kit.Histories = true, true, variantHistories
		kit.Test(t)
		return
	}

	said := mustReport(t, t.Name(), "", variable+"=yes", `PASS: \w+/a_stale_projection_is_refused`)
	assert.NotContains(t, said, "a_checkpoint_only_moves_forwards")
}

// overwrite stores an item whatever its revision is.
func overwrite(b *bucket, ctx context.Context, folder, name, value string) error {
	return b.request(ctx, func() {
		if b.folders[folder] == nil {
			b.folders[folder] = map[string]item{}
		}
		b.folders[folder][name] = item{value, b.folders[folder][name].revision + 1}
	})
}

func setCheckpoint(b *bucket, ctx context.Context, key string, j journal) error {
	return overwrite(b, ctx, "checkpoints", key, strconv.Itoa(j.Version))
}

func setIfPending(b *bucket, ctx context.Context, key string, j journal) error {
	latest, err := readJournal(b, ctx, key)
	if err != nil || !latest.pending() {
		return err
	}
	return setCheckpoint(b, ctx, key, j)
}

func compareThenSet(b *bucket, ctx context.Context, key string, j journal) error {
	checkpoint, _, err := readCheckpoint(b, ctx, key)
	if err != nil || checkpoint >= j.Version {
		return err
	}
	return setCheckpoint(b, ctx, key, j)
}

func advanceToLatest(b *bucket, ctx context.Context, key string, _ journal) error {
	latest, err := readJournal(b, ctx, key)
	if err != nil {
		return err
	}
	return advanceCheckpoint(b, ctx, key, latest)
}

func advanceOneMore(b *bucket, ctx context.Context, key string, j journal) error {
	j.Version++
	return advanceCheckpoint(b, ctx, key, j)
}

func writeAnyView(b *bucket, ctx context.Context, key string, j journal) error {
	view, err := readRoster(b, ctx, wholeView+key)
	if err != nil {
		return err
	}
	_, err = writeRoster(b, ctx, wholeView+key, view, roster{Names: j.Waiting})
	return err
}

func writeViewIfAhead(b *bucket, ctx context.Context, key string, j journal) error {
	checkpoint, _, err := readCheckpoint(b, ctx, key)
	if err != nil || checkpoint >= j.Version {
		return err
	}
	return inTurn(writeAnyView, advanceCheckpoint)(b, ctx, key, j)
}

// replaceRows removes the rows of a key, and writes those of the whole journal up to the version of j.
func replaceRows(b *bucket, ctx context.Context, key string, j journal) error {
	commits, err := readCommits(b, ctx, key)
	if err != nil {
		return err
	}

	rows := map[string]item{}
	for _, name := range slices.Concat(commits[:j.Version]...) {
		rows[name] = item{"enrolled", 1}
	}
	return b.request(ctx, func() { b.folders["rows/"+key] = rows })
}
