package kit

import (
	"context"
	"fmt"
	"slices"
)

// The operations of a store. Each is performed by do, and returns what the real store returned.

func (s *Store) read(do Do, ctx context.Context, key any) (record any, err error) {
	return s.readBy(do, ctx, func(ctx context.Context) (any, error) { return s.Read(ctx, key) })
}

// readBy is read by a function of the user's for it.
func (s *Store) readBy(do Do, ctx context.Context, read func(context.Context) (any, error)) (record any, err error) {
	err = do(ctx, Op{
		Kind:     Read,
		Run:      func(ctx context.Context) (err error) { record, err = read(ctx); return err },
		Answered: func() ([]any, bool) { return s.Log(record), s.Pending(record) },
		Recall:   func(past any) { record = past },
	})
	return record, err
}

// lists reports whether key is listed as pending.
func (s *Store) lists(do Do, ctx context.Context, key any) (listed bool, err error) {
	err = do(ctx, Op{
		Kind: List,
		Run: func(ctx context.Context) error {
			keys, err := collect(s.PendingKeys(ctx))
			listed = slices.Contains(keys, key)
			return err
		},
		Recall: func(past any) { listed = s.Pending(past) },
	})
	return listed, err
}

func (s *Store) write(do Do, ctx context.Context, key, read, next any) (stored any, err error) {
	op := Op{
		Kind: Commit, IDs: s.Log(next),
		Run:      func(ctx context.Context) (err error) { stored, err = s.Write(ctx, key, read, next); return err },
		Answered: func() ([]any, bool) { return s.Log(stored), s.Pending(stored) },
	}
	if s.Rows != nil {
		op.Rows = func() []any { return s.Want(next) }
	}
	err = do(ctx, op)
	return stored, err
}

func (s *Store) missing(do Do, ctx context.Context, key, record any) (absent []any, err error) {
	err = do(ctx, Op{
		Kind: Missing, IDs: s.Want(record),
		Run:      func(ctx context.Context) (err error) { absent, err = s.Rows.Missing(ctx, key, record); return err },
		Answered: func() ([]any, bool) { return absent, false },
		IDsNow:   func() []any { return s.Want(record) },
	})
	return absent, err
}

// put performs one operation for each row, so that a process can crash between two rows.
func (s *Store) put(do Do, ctx context.Context, key, record any, ids []any) []error {
	if s.wholePuts {
		return s.putWhole(do, ctx, key, record, ids)
	}

	errs := make([]error, len(ids))
	for i := range ids {
		errs[i] = do(ctx, s.putOp(key, record, ids[i:i+1]))
	}
	return errs
}

// putWhole performs one operation for all rows. If any of them fails, all count as failed.
func (s *Store) putWhole(do Do, ctx context.Context, key, record any, ids []any) []error {
	err := do(ctx, s.putOp(key, record, ids))
	return slices.Repeat([]error{err}, len(ids))
}

func (s *Store) putOp(key, record any, ids []any) Op {
	var rowErrs []error
	return Op{Kind: Put, IDs: ids, RowErrs: func() []error { return rowErrs }, Run: func(ctx context.Context) error {
		answers := s.Rows.Put(ctx, key, record, ids)
		if len(answers) != len(ids) {
			return &countError{len(answers), len(ids)}
		}
		rowErrs = answers
		for _, err := range answers {
			if err != nil {
				return err
			}
		}
		return nil
	}}
}

// rowsWith returns the rows of a put whose errors match. The put must have returned.
func (op Op) rowsWith(matches func(error) bool) (ids []any) {
	if op.RowErrs == nil {
		return nil
	}

	for i, err := range op.RowErrs() {
		if matches(err) {
			ids = append(ids, op.IDs[i])
		}
	}
	return ids
}

// rowsToProject returns the rows of a commit that view lacks. known is false if the store has no Rows.
func (op Op) rowsToProject(view []any) (ids []any, known bool) {
	if op.Rows == nil {
		return nil, false
	}
	return without(op.Rows(), view), true
}

func noError(err error) bool  { return err == nil }
func anyError(err error) bool { return err != nil }

func (s *Store) clear(do Do, ctx context.Context, key, record any) error {
	return do(ctx, Op{Kind: Clear, IDs: s.Log(record), Run: func(ctx context.Context) error {
		return s.Rows.Clear(ctx, key, record)
	}})
}

func (s *Store) deleteOp(key, record any) Op {
	return Op{Kind: Delete, IDs: s.Log(record), Run: func(ctx context.Context) error { return s.Delete(ctx, key, record) }}
}

func (s *Store) parkOp(key, record any) Op {
	return Op{Kind: Park, IDs: s.Log(record), Run: func(ctx context.Context) error { return s.Park(ctx, key, record) }}
}

// countError is the error of a put that returned the wrong number of errors.
type countError struct{ got, want int }

func (e *countError) Error() string {
	return fmt.Sprintf("%d errors for a put of %d rows", e.got, e.want)
}
