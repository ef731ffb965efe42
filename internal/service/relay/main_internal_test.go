package relay

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/memengine"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errDown = errors.New("down")

// pass advances the virtual clock, and waits until everything that was due has happened.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// newStore returns an empty store in which view is registered.
func newStore(t *testing.T, view string) envelope.Store {
	store := durable.NewLogWith(memengine.New(), envelope.Codecs())
	assert.Must(t, store.Register(t.Context(), view))
	return store
}

// appendEntries commits entries to key, each with its offset as its ID.
func appendEntries(t *testing.T, store envelope.Store, key string, entries ...*envelope.Entry) (before int64, stored envelope.Log) {
	t.Helper()
	before = readLog(t, store, key).Len

	var ids []string
	for i := range entries {
		ids = append(ids, fmt.Sprint(before+int64(i)))
	}
	log, err := store.ReadFor(t.Context(), key, ids)
	assert.Must(t, err)

	next := log
	for i, entry := range entries {
		entry.Time = time.Now().UnixMicro()
		next = next.Append(ids[i], entry, envelope.Head{State: "0"})
	}
	stored, err = store.Commit(t.Context(), key, log, next)
	assert.Must(t, err)
	return before, stored
}

func emptyEntries(n int) []*envelope.Entry {
	entries := make([]*envelope.Entry, n)
	for i := range entries {
		entries[i] = &envelope.Entry{}
	}
	return entries
}

func readLog(t *testing.T, store envelope.Store, key string) envelope.Log {
	t.Helper()
	log, err := store.Read(t.Context(), key)
	assert.Must(t, err)
	return log
}

// moveCheckpoint writes the only checkpoint of key, as another process would.
func moveCheckpoint(t *testing.T, store envelope.Store, key string, move backends.Move) {
	t.Helper()
	_, err := store.Move(t.Context(), key, readLog(t, store, key).Marks[0], move)
	assert.Must(t, err)
}

// journal records events from several goroutines.
type journal struct {
	mu     sync.Mutex
	events []string // guarded by mu
}

func (j *journal) add(event string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.events = append(j.events, event)
}

// take returns the events since the last call, separated by spaces.
func (j *journal) take() string {
	j.mu.Lock()
	defer j.mu.Unlock()

	events := strings.Join(j.events, " ")
	j.events = nil
	return events
}
