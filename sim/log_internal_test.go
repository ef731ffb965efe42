package sim

import (
	"context"
	"errors"
	"iter"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/projected"
)

// unread is a store of logs whose entries cannot be read, and if it is down nothing can.
type unread struct {
	*memory.LogStore[string, int, string, string]
	down bool
}

func (s *unread) ReadFor(ctx context.Context, key string, ids []string) (backends.Log[int, string, string], error) {
	if s.down {
		return backends.Log[int, string, string]{}, errTorn
	}
	return s.LogStore.ReadFor(ctx, key, ids)
}

func (*unread) Entries(context.Context, string, int64, int64) iter.Seq2[backends.At[string, string], error] {
	return func(yield func(backends.At[string, string], error) bool) {
		yield(backends.At[string, string]{}, errors.New("somebody reads the entries"))
	}
}

// Otherwise the calls of a process that writes for ever would become slower and slower.
func TestWriteForeverReadsNoEntriesOfLogs(t *testing.T) {
	t.Parallel()
	store := &unread{LogStore: memory.NewLog[string, int, string, string]()}
	writer := ForLogStore(func(*testing.T) *unread { return store }).write.Provide(store)
	for _, name := range []string{"a", "b", "c"} {
		got, err := writer.Call(t.Context(), "k", []string{name})
		if err != nil || got[0].Status != projected.Projected {
			t.Errorf("%s: got %v, %v, want it projected", name, got, err)
		}
	}
	if log, err := store.Read(t.Context(), "k"); err != nil || log.Marks[0].Shown != 3 {
		t.Errorf("got %+v, %v, want all of it in the view", log, err)
	}
	store.down = true
	if got, err := ForLogStore(func(*testing.T) *unread { return store }).write.Provide(store).Call(t.Context(), "k", []string{"d"}); !errors.Is(err, errTorn) {
		t.Errorf("got %v, %v, want the error of the store", got, err)
	}
}
