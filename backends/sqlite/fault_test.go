package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/testenv/mishap"
	"github.com/goferry/goferry/schedule"
)

func isStopped(err error) bool { return errors.Is(err, sqlite.ErrStopped) }

// Two other processes and two DBs of this one create the same file and write to one record at once.
func TestProcesses(t *testing.T) {
	t.Parallel()
	path := newFile(t)
	const others, handles, each = 2, 2, 4 * 10
	var all sync.WaitGroup
	for p := range others {
		cmd := child(t, "increment", path, fmt.Sprint("process", p, "-"))
		all.Go(func() {
			if got := output(t, cmd); got[0] != fmt.Sprint(each) {
				t.Errorf("process %d acknowledged: got %v, want %d", p, got, each)
			}
		})
	}
	for h := range handles {
		db := open(t, path, sqlite.Config{})
		all.Go(func() {
			got, err := increment(t.Context(), kinds[2].Of(db), "shared", fmt.Sprint("handle", h, "-"), 4, 10)
			if got != each || err != nil {
				t.Errorf("handle %d acknowledged: got %d, %v, want %d", h, got, err, each)
			}
		})
	}
	all.Wait()
	s := kinds[2].Of(open(t, path, sqlite.Config{}))
	record, err := s.Read(t.Context(), "shared")
	if got, want := len(record.Body.Entries), (others+handles)*each; got != want || err != nil {
		t.Errorf("entries: got %d, %v, want %d", got, err, want)
	}
	if shown, err := s.Shown(t.Context(), "shared"); len(shown) != len(record.Body.Entries) || record.Behind || err != nil {
		t.Errorf("rows: got %d, %v, behind %v, want %d", len(shown), err, record.Behind, len(record.Body.Entries))
	}
}

// increment runs so many writers, which each add so many entries to one log, and returns how many
// were acknowledged. Calls with the same key need different names. It ends within
// [storetest.Patience].
func increment(ctx context.Context, s storetest.Subject, key, name string, writers, each int) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, storetest.Patience)
	defer cancel()
	call := storetest.Pipeline(s, schedule.Exponential(time.Millisecond).Capped(20*time.Millisecond).Jittered()).Call
	var acknowledged atomic.Int64
	errs := make([]error, writers)
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for n := 0; n < each && errs[w] == nil; n++ {
				e := storetest.Entry{ID: fmt.Sprintf("%s%d-%d", name, w, n), N: n}
				if _, errs[w] = call(ctx, key, []storetest.Entry{e}); errs[w] == nil {
					acknowledged.Add(1)
				}
			}
		})
	}
	all.Wait()
	return int(acknowledged.Load()), errors.Join(errs...)
}

// In another process, files may not grow any more. A COMMIT fails, so its outcome is unknown, and
// later writes are refused. The probes of a service fail.
func TestFileLimit(t *testing.T) {
	t.Parallel()
	path := newFile(t)
	lines := output(t, child(t, "file limit", path))
	acked := len(lines) - 2
	want := []string{fmt.Sprintf("failed %d outcome-unknown false", acked), fmt.Sprintf("failed %d refused true", acked+1)}
	if got := lines[acked:]; acked == 0 || got[0] != want[0] || got[1] != want[1] {
		t.Fatalf("got %v, want %v", lines, want)
	}
	s := kinds[0].Of(open(t, path, sqlite.Config{}))
	for n := range acked {
		if record, err := s.Read(t.Context(), fmt.Sprint("k", n)); len(record.Body.Entries) != 1 || err != nil {
			t.Errorf("k%d was acknowledged: got %v, %v", n, record.Fence, err)
		}
	}
	if record, err := s.Read(t.Context(), fmt.Sprint("k", acked+1)); record.Fence != 0 || err != nil {
		t.Errorf("k%d was refused: got fence %d, %v", acked+1, record.Fence, err)
	}
	if _, err := s.Commit(t.Context(), "after", storetest.Record{}, storetest.Record{}); err != nil {
		t.Errorf("a commit after opening again: %v", err)
	}
}

// The disk is full twice. Until there is room writes fail and reads go on. Nothing has to be opened
// again.
func TestDiskFull(t *testing.T) {
	t.Parallel()
	disk, err := mishap.DiskFor(t, t.TempDir())
	if err != nil {
		t.Skip(err)
	}
	s := kinds[0].Of(open(t, filepath.Join(disk.Dir, "file"), sqlite.Config{}))
	n, acked := 0, []string{}
	commit := func() error {
		key := fmt.Sprint("k", n)
		n++
		_, err := s.Commit(t.Context(), key, storetest.Record{}, storetest.Record{Body: storetest.Log{Entries: []storetest.Entry{{ID: strings.Repeat("x", 10_000)}}}})
		if err == nil {
			acked = append(acked, key)
		}
		return err
	}
	for range 2 {
		if err := errors.Join(commit(), disk.Fill()); err != nil {
			t.Fatal(err)
		}
		var err error
		for err == nil && n < 10_000 {
			err = commit()
		}
		if err == nil || failure.IsPermanent(err) {
			t.Errorf("commit to a full disk: got %v, want an error that passes", err)
		}
		if err := commit(); err == nil || failure.IsPermanent(err) {
			t.Errorf("the next commit: got %v, want an error that passes", err)
		}
		if _, err := s.Read(t.Context(), "k0"); err != nil {
			t.Errorf("read from a full disk: %v", err)
		}
		if err := errors.Join(disk.Free(), commit()); err != nil {
			t.Errorf("commit after there is room: %v", err)
		}
	}
	for _, key := range acked {
		if record, err := s.Read(t.Context(), key); len(record.Body.Entries) != 1 || err != nil {
			t.Errorf("%s was acknowledged: got fence %d, %v", key, record.Fence, err)
		}
	}
}

// Another process may only read the file and its log. It can read records, and its writes are
// refused.
func TestReadOnlyFile(t *testing.T) {
	t.Parallel()
	testReadOnly(t, newFile(t), sqlite.Config{})
	testReadOnly(t, fixture(t, "b655c3e", ""), sqlite.Config{Existing: true}) // The reader cannot migrate it.
}

func testReadOnly(t *testing.T, path string, config sqlite.Config) {
	t.Helper()
	body := storetest.Log{Entries: []storetest.Entry{{ID: "a"}}}
	if _, err := kinds[0].Of(open(t, path, config)).Commit(t.Context(), "k", storetest.Record{}, storetest.Record{Body: body}); err != nil {
		t.Fatal(err)
	}
	chmod(t, filepath.Dir(filepath.Dir(path)), 0o755)
	for _, name := range []string{path, path + "-wal", path + "-shm"} {
		chmod(t, name, 0o444)
	}
	want := []string{"read: 1 <nil>", "commit: refused"}
	if got := output(t, child(t, "read only", path)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func chmod(t *testing.T, path string, mode os.FileMode) {
	t.Helper()
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
}
