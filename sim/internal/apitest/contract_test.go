package apitest_test

import (
	"context"
	"iter"
	"os"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/sim"
)

type (
	names    = backends.Record[[]string]
	nameRows = memory.RowStore[string, []string, string, string]
)

// Register is a store with the methods of the backends package. It keeps its records in memory,
// with fences of its own. It breaks one rule of the contract, or none.
type Register struct {
	*nameRows
	broken string
	mu     sync.Mutex
	fences map[string]backends.Fence // guarded by mu
	last   backends.Fence            // guarded by mu
}

func (r *Register) Read(ctx context.Context, key string) (names, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	held, err := r.nameRows.Read(ctx, key)
	held.Fence = r.fences[key]
	switch r.broken {
	case "a read is stale":
		return names{}, err
	case "an absent key has a fence":
		held.Fence++
	}
	return held, err
}

// write calls do with the stored record if its fence is that of the record that was read, and
// returns its new fence.
func (r *Register) write(ctx context.Context, op, key string, read names, do func(held names) error) (backends.Fence, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if read.Fence != r.fences[key] && r.broken != "a "+op+" has no fence" {
		return 0, &backends.Error{Op: op, Key: key, Class: backends.ErrConflict}
	}
	held, err := r.nameRows.Read(ctx, key)
	read.Fence = held.Fence
	if err == nil {
		err = do(read)
	}
	if err != nil {
		return 0, err
	}
	held, err = r.nameRows.Read(context.WithoutCancel(ctx), key)
	r.last++
	switch {
	case op == "clear" && r.broken == "a clear keeps the fence":
	case r.broken == "the fence is made of the body":
		r.fences[key] = backends.Fence(len(held.Body))
	case op == "delete":
		delete(r.fences, key)
	case r.broken == "a new life has the old fences":
		r.fences[key]++
	default:
		r.fences[key] = r.last
	}
	return r.fences[key], err
}

func (r *Register) Commit(ctx context.Context, key string, read, next names) (stored names, err error) {
	if r.broken == "a commit is not stored" {
		return names{Body: next.Body, Fence: 1, Behind: true}, nil
	}
	fence, err := r.write(ctx, "commit", key, read, func(held names) (err error) {
		stored, err = r.nameRows.Commit(ctx, key, held, next)
		if err == nil && !next.Behind && r.broken == "a commit clears the marker" {
			stored.Behind = false
			return r.nameRows.Clear(ctx, key, names{Fence: stored.Fence})
		}
		if err == nil && held.Refused != nil && r.broken == "a commit leaves it parked" {
			return r.nameRows.Refuse(ctx, key, stored, *held.Refused)
		}
		return err
	})
	stored.Fence = fence
	return stored, err
}

func (r *Register) Clear(ctx context.Context, key string, read names) error {
	_, err := r.write(ctx, "clear", key, read, func(held names) error { return r.nameRows.Clear(ctx, key, held) })
	return err
}

func (r *Register) ProjectRows(ctx context.Context, key string, read names) (left map[string]error, err error) {
	_, err = r.write(ctx, "clear", key, read, func(held names) (err error) {
		left, err = r.nameRows.ProjectRows(ctx, key, held)
		return err
	})
	return left, err
}

func (r *Register) Delete(ctx context.Context, key string, read names) error {
	_, err := r.write(ctx, "delete", key, read, func(held names) error { return r.nameRows.Delete(ctx, key, held) })
	return err
}

func (r *Register) Refuse(ctx context.Context, key string, read names, next backends.Refusal) error {
	_, err := r.write(ctx, "refusal", key, read, func(held names) error { return r.nameRows.Refuse(ctx, key, held, next) })
	return err
}

func (r *Register) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	switch r.broken {
	case "the index drops nothing":
		return r.Keys(ctx)
	case "the index is empty":
		return func(func(string, error) bool) {}
	}
	return r.nameRows.PendingKeys(ctx)
}

func (r *Register) Put(ctx context.Context, key string, rows []string) []error {
	errs := r.nameRows.Put(ctx, key, rows)
	if r.broken == "one error for all rows" {
		return errs[:min(1, len(errs))]
	}
	return errs
}

func (r *Register) Rows(ctx context.Context, key string) ([]string, error) {
	rows, err := r.nameRows.Rows(ctx, key)
	switch r.broken {
	case "no row is written":
		return nil, err
	case "every row is written twice":
		return append(rows, rows...), err
	}
	return rows, err
}

// brokenRule is the environment variable that says which rule the stores of TestRegister break.
const brokenRule = "GOFERRY_SIM_BROKEN_RULE"

func TestRegister(t *testing.T) {
	t.Parallel()
	kit := sim.ForRowStore(func(*testing.T) *Register {
		rows := memory.NewRows[string](sim.EachName, func(name string) string { return name })
		return &Register{nameRows: rows, broken: os.Getenv(brokenRule), fences: map[string]backends.Fence{}}
	}, (*Register).Rows)
	kit.VirtualTime, kit.Histories = true, 200
	kit.Test(t)
}

// TestEveryRuleOfTheContract runs TestRegister in other processes, on stores that break one rule
// each. Each time the test must fail and name the law.
func TestEveryRuleOfTheContract(t *testing.T) {
	t.Parallel()
	tests := []struct{ broken, law string }{
		{"a commit has no fence", "a stale commit is refused"},
		{"a clear has no fence", "a stale projection is refused"},
		{"a clear keeps the fence", "every write gives a new fence"},
		{"the fence is made of the body", "every write gives a new fence"},
		{"a new life has the old fences", "a deleted key begins a new life"},
		{"a refusal has no fence", "a parked record is listed again by a commit"},
		{"a commit leaves it parked", "a parked record is listed again by a commit"},
		{"a commit clears the marker", "a commit never moves the marker backwards"},
		{"a commit is not stored", "an answered write is read back"},
		{"a read is stale", "an answered write is read back"},
		{"an absent key has a fence", "an operation that nobody disturbs succeeds"},
		{"the index drops nothing", "a listing has only pending keys"},
		{"the index is empty", "every pending key is listed"},
		{"no row is written", "an answered write is read back"},
		{"every row is written twice", "no entry is twice"},
		{"one error for all rows", "put answers one error per row"},
	}
	for _, tt := range tests {
		t.Run(tt.broken, func(t *testing.T) {
			t.Parallel()
			mustGoRed(t, "TestRegister", "row_by_row", tt.law, brokenRule+"="+tt.broken)
		})
	}
}
