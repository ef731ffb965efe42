package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	sqlite3 "modernc.org/sqlite"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
)

// backup makes a backup as the documentation says.
func backup(t *testing.T, path string) (copied string) {
	t.Helper()
	copied = newFile(t)
	db := rawFile(t, path)
	_, err := db.ExecContext(t.Context(), "VACUUM INTO ?", copied)
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	return copied
}

// acks collects the lines that storetest.WriteForever prints.
type acks struct {
	mu   sync.Mutex
	all  []storetest.Ack // guarded by mu
	some chan struct{}   // gets a value for every hundredth line
}

func (a *acks) Write(line []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var ack storetest.Ack
	if _, err := fmt.Sscan(string(line), &ack.Key, &ack.ID, &ack.Status); err != nil {
		return 0, err
	}
	if a.all = append(a.all, ack); len(a.all)%100 == 0 {
		select {
		case a.some <- struct{}{}:
		default:
		}
	}
	return len(line), nil
}

func (a *acks) soFar() []storetest.Ack {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.all)
}

// A backup that is made during writes has every write that was acknowledged before it began, and no
// write in part.
func TestBackupWhileWritersWrite(t *testing.T) {
	t.Parallel()
	for _, kind := range kinds {
		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel()
			path := newFile(t)
			s := kind.Of(open(t, path, sqlite.Config{}))
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			acknowledged := &acks{some: make(chan struct{})}
			var writers sync.WaitGroup
			writers.Go(func() { storetest.WriteForever(ctx, s, "run", acknowledged) })
			for range 3 {
				<-acknowledged.some
				before := acknowledged.soFar()
				storetest.CheckAcks(t, kind.Of(open(t, backup(t, path), sqlite.Config{})), "run", before)
			}
			stop()
			writers.Wait()
			storetest.CheckAcks(t, s, "run", acknowledged.soFar())
		})
	}
}

// Law UniqueFences: a restore loses later writes, and new commits do not get their fences. The file
// is replaced, as the documentation says, or overwritten through the backup API while it is open.
func TestRestore(t *testing.T) {
	t.Parallel()
	for _, live := range []bool{false, true} {
		ctx, path := t.Context(), newFile(t)
		db := open(t, path, sqlite.Config{})
		commit := func(key, id string) (fences [2]backends.Fence) {
			records, logs := db.Kind("test"), durable.NewLog[string, int, string, string](db.Kind("test"))
			record, recordErr := records.Read(ctx, key)
			log, logErr := logs.Read(ctx, key)
			record, err := records.Commit(ctx, key, record.Fence, durable.StoredRecord{Body: []byte(id)})
			err = errors.Join(recordErr, logErr, err)
			if log, logErr = logs.Commit(ctx, key, log, log.Append(id, id, 0)); err != nil || logErr != nil {
				t.Fatal(err, logErr)
			}
			return [2]backends.Fence{record.Fence, log.Fence}
		}
		kept, copied := commit("old", "kept"), backup(t, path)
		lost := map[string][2]backends.Fence{"old": commit("old", "lost"), "new": commit("new", "lost")}
		if live {
			overwrite(t, path, copied)
		} else if err := errors.Join(db.Close(), os.RemoveAll(path+"-wal"), os.RemoveAll(path+"-shm"), os.Rename(copied, path)); err != nil {
			t.Fatal(err)
		} else {
			db = open(t, path, sqlite.Config{})
		}
		if got, err := db.Kind("test").Read(ctx, "old"); got.Fence != kept[0] || string(got.Body) != "kept" || err != nil {
			t.Errorf("got %v, %v, want the record of the backup", got, err)
		}
		for key, lost := range lost {
			if got := commit(key, "again"); got[0] == lost[0] || got[1] == lost[1] {
				t.Errorf("%s key: got fences %d, want other than those of the lost commits, %d", key, got, lost)
			}
		}
	}
}

// Law UniqueFences: while the clock stands still, a key that is deleted and written again gets no
// fence twice.
func TestFencesNeedNoClock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, db, seen := t.Context(), open(t, newFile(t), sqlite.Config{}), map[string]bool{}
		fresh := func(of string, fence backends.Fence, errs ...error) {
			if err := errors.Join(errs...); err != nil || seen[fmt.Sprint(of, fence)] {
				t.Fatalf("%s: got fence %d, %v, want a new one", of, fence, err)
			}
			seen[fmt.Sprint(of, fence)] = true
		}
		records, logs := db.Kind("records"), db.Kind("logs")
		for round := range 2 {
			record, err := records.Commit(ctx, "k", 0, durable.StoredRecord{Body: []byte{}})
			fresh("record", record.Fence, err, records.Delete(ctx, "k", record.Fence), logs.Register(ctx, "v"))
			fence, marks, err := logs.CommitLog(ctx, "k", 0, []byte{}, []durable.StoredEntry{{Body: []byte{}}})
			fresh("log", fence, err)
			fresh("mark", marks[0].Fence)
			mark, err := logs.MoveMark(ctx, "k", marks[0], backends.Move{Shown: 1})
			fresh("mark", mark.Fence, err)
			if round == 1 { // Earlier, a new view would hide whether deleting a log remembers its marks.
				err := errors.Join(logs.Drop(ctx, "v"), logs.Register(ctx, "v"))
				log, readErr := logs.ReadLog(ctx, "k", nil)
				fresh("mark", log.Marks[0].Fence, err, readErr)
			}
			fresh("deletion", fence, logs.DeleteLog(ctx, "k", fence))
		}
	})
}

// overwrite does what the command .restore of the sqlite3 shell does.
func overwrite(t *testing.T, path, from string) {
	t.Helper()
	conn, err := rawFile(t, path).Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.Raw(func(driver any) error {
		restore, err := driver.(interface {
			NewRestore(string) (*sqlite3.Backup, error)
		}).NewRestore(from)
		if err != nil {
			return err
		}
		_, err = restore.Step(-1)
		return errors.Join(err, restore.Finish())
	}); err != nil {
		t.Fatal(err)
	}
}

// A copy of the file alone lacks the last writes, because they are still in the log.
func TestCopyIsNoBackup(t *testing.T) {
	t.Parallel()
	path, copied := newFile(t), newFile(t)
	s := storetest.OfNames(open(t, path, sqlite.Config{}).Kind("test"))
	if _, err := s.Commit(t.Context(), "k", record{}, record{Body: []string{"answered"}}); err != nil {
		t.Fatal(err)
	}
	// Another process makes the copy, because this one would lose its locks on the file if it
	// opened and closed the file again.
	if out, err := exec.CommandContext(t.Context(), "cp", path, copied).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for file, want := range map[string]int{copied: 0, backup(t, path): 1} {
		got, err := storetest.OfNames(open(t, file, sqlite.Config{}).Kind("test")).Read(t.Context(), "k")
		if len(got.Body) != want || err != nil {
			t.Errorf("got %v, %v, want %d entries", got, err, want)
		}
	}
}
