package apitest_test

import (
	"context"
	"errors"
	"iter"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// shelves is both a ViewStore and a RowStore. Its records have no marker, and its views keep a checkpoint.
type shelves struct {
	movesBack bool // The projection of an older record moves the checkpoint back.

	mu      sync.Mutex
	shelves map[string]shelf // guarded by mu
	last    backends.Fence   // guarded by mu
}

type shelf struct {
	body, view        []string
	fence, checkpoint backends.Fence
	deletedAt         backends.Fence // the last fence of the key's former life
}

func (s shelf) record() names {
	return names{Body: slices.Clone(s.body), Fence: s.fence, Behind: s.fence > s.checkpoint}
}

// update changes the shelf of key in one atomic step.
func (s *shelves) update(ctx context.Context, key string, change func(*shelf) error) error {
	if ctx.Err() != nil {
		return &backends.Error{Op: "update", Class: backends.ErrRefused, Err: ctx.Err()}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	held := s.shelves[key]
	err := change(&held)
	s.shelves[key] = held
	return err
}

func (s *shelves) Read(ctx context.Context, key string) (read names, err error) {
	err = s.update(ctx, key, func(held *shelf) error {
		read = held.record()
		return nil
	})
	return read, err
}

func (s *shelves) Commit(ctx context.Context, key string, read, next names) (stored names, err error) {
	err = s.update(ctx, key, func(held *shelf) error {
		if held.fence != read.Fence {
			return &backends.Error{Op: "commit", Class: backends.ErrConflict}
		}

		s.last++
		held.body, held.fence = slices.Clone(next.Body), s.last
		stored = held.record()
		return nil
	})
	return stored, err
}

func (s *shelves) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var pending []string
		err := s.update(ctx, "", func(*shelf) error {
			for key, held := range s.shelves {
				if held.fence > held.checkpoint {
					pending = append(pending, key)
				}
			}
			return nil
		})
		if err != nil {
			yield("", err)
			return
		}

		for _, key := range pending {
			if !yield(key, nil) {
				return
			}
		}
	}
}

func (s *shelves) Rows(ctx context.Context, key string) (rows []string, err error) {
	err = s.update(ctx, key, func(held *shelf) error {
		rows = slices.Clone(held.view)
		return nil
	})
	return rows, err
}

func (s *shelves) View(ctx context.Context, key string) ([]string, bool, error) {
	rows, err := s.Rows(ctx, key)
	return rows, len(rows) > 0, err
}

func (s *shelves) Missing(ctx context.Context, key string, read names) ([]string, error) {
	rows, err := s.Rows(ctx, key)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(read.Body), func(name string) bool { return slices.Contains(rows, name) }), nil
}

func (s *shelves) Put(ctx context.Context, key string, rows []string) []error {
	err := s.update(ctx, key, func(held *shelf) error {
		held.insert(rows)
		return nil
	})
	return slices.Repeat([]error{err}, len(rows))
}

func (s *shelf) insert(rows []string) {
	for _, row := range rows {
		if !slices.Contains(s.view, row) {
			s.view = append(s.view, row)
		}
	}
}

func (s *shelves) Clear(ctx context.Context, key string, read names) error {
	return s.Project(ctx, key, names{Fence: read.Fence})
}

func (s *shelves) Project(ctx context.Context, key string, read names) error {
	return s.update(ctx, key, func(held *shelf) error {
		if read.Fence <= held.deletedAt {
			return &backends.Error{Op: "project", Class: backends.ErrConflict}
		}

		held.insert(read.Body)
		if read.Fence > held.checkpoint || s.movesBack {
			held.checkpoint = read.Fence
		}
		return nil
	})
}

func (s *shelves) ProjectRows(ctx context.Context, key string, read names) (map[string]error, error) {
	return nil, s.Project(ctx, key, read)
}

func (s *shelves) Delete(ctx context.Context, key string, read names) error {
	return s.update(ctx, key, func(held *shelf) error {
		if held.fence != read.Fence {
			return &backends.Error{Op: "delete", Class: backends.ErrConflict}
		}

		*held = shelf{deletedAt: s.last}
		return nil
	})
}

// onBothContractKits runs test with the Kit of ForViewStore, and with that of ForRowStore.
func onBothContractKits(t *testing.T, movesBack bool, test func(*testing.T, *sim.ContractKit[*shelves])) {
	t.Parallel()
	open := func(*testing.T) *shelves { return &shelves{movesBack: movesBack, shelves: map[string]shelf{}} }

	for name, kit := range map[string]*sim.ContractKit[*shelves]{
		"ForViewStore": sim.ForViewStore(open, (*shelves).View),
		"ForRowStore":  sim.ForRowStore(open, (*shelves).Rows),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			kit.VirtualTime, kit.Histories = true, variantHistories
			test(t, kit)
		})
	}
}

func TestContractKitsPassACheckpoint(t *testing.T) {
	if testing.Short() {
		t.Skip("runs the whole kit")
	}

	onBothContractKits(t, false, func(t *testing.T, kit *sim.ContractKit[*shelves]) {
		kit.Checkpointed = true
		kit.Test(t)
	})
}

func TestContractKitsFindACheckpointThatMovesBack(t *testing.T) {
	onBothContractKits(t, true, func(t *testing.T, kit *sim.ContractKit[*shelves]) {
		if os.Getenv(isFailing) != "" {
			kit.Checkpointed = true
			kit.Test(t)
			return
		}

		said, _ := failElsewhere(t)
		assert.Contains(t, said, `law "a checkpoint only moves forwards" broken`)
	})
}

func TestContractKitsTellACheckpointOfTheField(t *testing.T) {
	onBothContractKits(t, false, func(t *testing.T, kit *sim.ContractKit[*shelves]) {
		if os.Getenv(isFailing) != "" {
			kit.Test(t)
			return
		}

		said, _ := failElsewhere(t)
		assert.Contains(t, said, `law "a stale projection is refused" broken`, "set Kit.Checkpointed")
	})
}

// viewApart is a ViewStore whose records have a marker, and whose view is a second object.
type viewApart struct {
	backends.ViewStore[string, []string]
	views *shelves
}

func (v viewApart) Project(ctx context.Context, key string, read names) error {
	if err := v.views.Project(ctx, key, read); err != nil {
		return err
	}
	if err := v.ViewStore.Project(ctx, key, read); !errors.Is(err, backends.ErrConflict) {
		return err
	}
	return nil
}

func (v viewApart) View(ctx context.Context, key string) ([]string, bool, error) {
	return v.views.View(ctx, key)
}

func TestForViewStorePassesASecondObject(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit")
	}

	kit := sim.ForViewStore(func(*testing.T) viewApart {
		return viewApart{memory.New[string](slices.Clone[[]string]), &shelves{shelves: map[string]shelf{}}}
	}, viewApart.View)
	kit.Checkpointed, kit.VirtualTime, kit.Histories = true, true, variantHistories
	kit.Test(t)
}

// clearsAnyRecord is a table whose Swap ignores the token when it clears the marker.
type clearsAnyRecord struct{ outbox.Table[payment] }

func (c clearsAnyRecord) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	if pending {
		return c.Table.Swap(ctx, key, token, body, pending)
	}

	_, latest, err := c.Get(ctx, key)
	if err != nil {
		return "", err
	}
	return c.Table.Swap(ctx, key, latest, body, pending)
}

func TestAKitThatIgnoresCheckpointedDoesNotAdviseIt(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		open := func(*testing.T) outbox.Table[payment] { return clearsAnyRecord{outbox.InMemory[payment]()} }
		kit := sim.ForOutbox(open, outbox.Config{}, func(id string) payment { return payment{Note: id, Cents: 1} })
		kit.Checkpointed, kit.VirtualTime = true, true
		kit.Test(t)
		return
	}

	said, _ := runPart(t, "a_stale_projection_is_refused")
	assert.Contains(t, said, `law "a stale projection is refused" broken`)
	assert.NotContains(t, said, "Kit.Checkpointed")
}
