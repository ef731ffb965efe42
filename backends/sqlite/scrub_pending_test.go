package sqlite_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// secretFile is a service whose key "ann" has an overwritten secret, and the application's own connection to its file.
// That connection stays open, so SQLite never deletes the WAL.
type secretFile struct {
	*testing.T
	path    string
	db      *sqlite.DB
	service *goferry.Service[string, string, string]
	app     *sql.DB
}

const secretOfAnn = "a secret of ann"

func withSecretFile(t *testing.T, wrap func(durable.Kind) durable.Kind) *secretFile {
	f := &secretFile{T: t, path: newFile(t)}
	f.db = f.openDB()

	d := goferry.Define("users", func(_, c string) ([]string, error) { return []string{c}, nil }, func(_, e string) string { return e })
	d.Retry = schedule.Recurs(2)
	f.service = assert.Value(goferry.Open(t.Context(), kindFunc(func(name string) durable.Kind { return wrap(f.db.Kind(name)) }), d))
	t.Cleanup(func() { f.service.Close(context.Background()) })

	assert.Value(f.service.Submit(t.Context(), "ann", "1", secretOfAnn))
	assert.Value(f.service.Submit(t.Context(), "ann", "2", "public"))

	f.app = assert.Value(sql.Open("sqlite", f.path))
	t.Cleanup(func() { f.app.Close() })
	f.beginRead()()

	return f
}

func unwrapped(k durable.Kind) durable.Kind { return k }

func (f *secretFile) openDB() *sqlite.DB {
	return open(f.T, f.path, sqlite.Config{Durability: sqlite.Relaxed})
}

// beginRead opens a query, which lasts until end is called.
func (f *secretFile) beginRead() (end func()) {
	rows := assert.Value(f.app.Query("SELECT pos FROM entry"))
	assert.Equal(f, rows.Next(), true)
	return func() { assert.Must(f, rows.Close()) }
}

func (f *secretFile) closeAll() {
	assert.Must(f, errors.Join(f.service.Close(f.Context()), f.db.Close()))
}

func (f *secretFile) wal() []byte { return assert.Value(os.ReadFile(f.path + "-wal")) }

// hasSecretAfter waits for d, and then searches the file and its WAL.
func (f *secretFile) hasSecretAfter(d time.Duration) bool {
	time.Sleep(d)
	synctest.Wait()
	return bytes.Contains(append(f.wal(), assert.Value(os.ReadFile(f.path))...), []byte(secretOfAnn))
}

// wantNoScrubDuring fails if the WAL changes during do, or in the minutes after it.
func (f *secretFile) wantNoScrubDuring(do func()) {
	f.Helper()
	before := f.wal()
	assert.Equal(f, len(before) > 0, true)

	do()
	time.Sleep(3 * time.Minute)

	assert.Equal(f, bytes.Equal(f.wal(), before), true)
}

func (f *secretFile) delete() error { return f.service.Delete(f.Context(), "ann") }
func (f *secretFile) trim() error   { return assert.Err(f.service.Trim(f.Context(), "ann", goferry.End)) }

// Law ErasureInTheDatabasesFiles: an erasure succeeds beside a reader, and the data leaves the files after that has ended.
func TestAScrubIsFinishedAfterItsReader(t *testing.T) {
	t.Parallel()
	erasures := map[string]func(*secretFile) error{"Delete": (*secretFile).delete, "Trim": (*secretFile).trim}

	// Each ends the reader, and returns the time that the scrub may still take.
	endings := map[string]func(f *secretFile, endRead func()) time.Duration{
		"a short query": func(_ *secretFile, endRead func()) time.Duration {
			endRead()
			return time.Second
		},
		"a long backup": func(_ *secretFile, endRead func()) time.Duration {
			time.Sleep(10 * time.Minute)
			endRead()
			return time.Minute
		},
		"at Close": func(f *secretFile, endRead func()) time.Duration {
			endRead()
			f.closeAll()
			return 0
		},
		"after a restart": func(f *secretFile, endRead func()) time.Duration {
			f.closeAll()
			endRead()
			f.openDB()
			return time.Second
		},
		"by a DB that was open already": func(f *secretFile, endRead func()) time.Duration {
			f.openDB()
			time.Sleep(3 * time.Second)
			f.closeAll()
			endRead()
			return time.Minute
		},
	}

	for erasure, erase := range erasures {
		for ending, end := range endings {
			assert.RunInBubble(t, erasure+"/"+ending, func(t *testing.T) {
				f := withSecretFile(t, unwrapped)
				time.Sleep(5 * time.Minute) // The pauses have reached their limit.
				endRead := f.beginRead()

				assert.NoError(t, erase(f))
				assert.Equal(t, f.hasSecretAfter(0), true)

				assert.Equal(t, f.hasSecretAfter(end(f, endRead)), false)
			})
		}
	}
}

// unscrubbed stands for a process that ends between an erasure and its scrub.
type unscrubbed struct{ wrapper }

func (unscrubbed) Scrub(context.Context) error { return errors.New("the process has ended") }

func TestATrimThatMissesItsScrubLeavesItPending(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := withSecretFile(t, func(k durable.Kind) durable.Kind { return unscrubbed{wrapper{k}} })

		assert.ErrorContains(t, f.trim(), "may still have its data")
		assert.NoError(t, f.trim())
		assert.Equal(t, f.hasSecretAfter(0), true)

		assert.Equal(t, f.hasSecretAfter(time.Minute), false)
	})
}

func TestThePendingScrubOfRelease024IsFinished(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		const noteOfRelease024 = `INSERT OR REPLACE INTO deleted (kind, fence) VALUES (':scrub', random() | 1)`

		f := withSecretFile(t, unwrapped)
		assert.Value(f.app.Exec(noteOfRelease024))
		assert.Equal(t, bytes.Contains(f.wal(), []byte(secretOfAnn)), true)

		time.Sleep(time.Minute)
		synctest.Wait()

		var notes int
		assert.Must(t, f.app.QueryRow(`SELECT count(*) FROM deleted WHERE kind = ':scrub'`).Scan(&notes))
		assert.Equal(t, notes, 0)
		assert.Equal(t, bytes.Contains(f.wal(), []byte(secretOfAnn)), false)
	})
}

func TestNothingIsScrubbedWithoutAnErasure(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := withSecretFile(t, unwrapped)

		f.wantNoScrubDuring(func() {
			f.closeAll()
			f.openDB()
		})
	})
}

func TestAFinishedScrubIsNotRepeated(t *testing.T) {
	t.Parallel()

	for name, besideReader := range map[string]bool{"at once": false, "later": true} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			f := withSecretFile(t, unwrapped)
			endRead := f.beginRead()
			if besideReader {
				assert.NoError(t, f.trim())
				endRead()
				assert.Equal(t, f.hasSecretAfter(time.Second), false)
			} else {
				endRead()
				assert.NoError(t, f.trim())
				assert.Equal(t, f.hasSecretAfter(0), false)
			}
			assert.Value(f.service.Submit(t.Context(), "bob", "1", "public"))

			f.wantNoScrubDuring(func() { assert.NoError(t, f.trim()) })
		})
	}
}
