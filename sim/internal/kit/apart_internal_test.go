package kit

import (
	"context"
	"errors"
	"strings"
	"testing"
)

func TestKeptApart(t *testing.T) {
	t.Parallel()
	errDriver := errors.New("not classified")
	tests := []struct {
		name   string
		change func(s *Store, exact *Store)
		want   string
	}{
		{"reads are rejected", func(s, exact *Store) {
			s.Read = func(ctx context.Context, key any) (any, error) {
				if key == "Ann" {
					return nil, errDriver
				}
				return exact.Read(ctx, key)
			}
		}, ""},
		{"commits are rejected", func(s, exact *Store) {
			s.Write = func(ctx context.Context, key, read, next any) (any, error) {
				if key == "Ann" {
					return nil, errDriver
				}
				return exact.Write(ctx, key, read, next)
			}
		}, ""},
		{"rows are rejected", func(s, exact *Store) {
			s.Rows.Put = func(ctx context.Context, key, record any, ids []any) []error {
				if key == "Ann" {
					return []error{errDriver}
				}
				return exact.Rows.Put(ctx, key, record, ids)
			}
		}, ""},
		{"the second key reads the view of the first", func(s, exact *Store) {
			s.View = func(ctx context.Context, _ any) ([]any, error) { return exact.View(ctx, "ann") }
		}, "before its first write"},
		{"its rows go to the first", func(s, exact *Store) {
			s.Rows.Put = func(ctx context.Context, _, record any, ids []any) []error {
				return exact.Rows.Put(ctx, "ann", record, ids)
			}
		}, "is not pending, but the view is []"},
		{"its rows go to both", func(s, exact *Store) {
			s.Rows.Put = func(ctx context.Context, key, record any, ids []any) []error {
				exact.Rows.Put(ctx, "ann", record, ids)
				return exact.Rows.Put(ctx, key, record, ids)
			}
		}, "after writes to the others"},
	}
	for _, test := range tests {
		store := newShelf(t)
		test.change(store, store.Second())

		got := textOf(KeptApart(t.Context(), store, []any{"ann", "Ann"}))
		if !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}
