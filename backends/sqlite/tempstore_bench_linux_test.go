package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
)

func init() {
	children["create legacy"] = func(ctx context.Context, args []string) error { return createLegacy(ctx, args[0], 200_000) }
	children["small notes"] = childNotes(writeNotes(50_000, 1000))
	children["large notes"] = childNotes(writeNotes(1000, 200_000))
	children["delete notes"] = childNotes(func(ctx context.Context, s *noteService) error { return s.Delete(ctx, "ann") })
}

// BenchmarkTempStore reports the peak resident memory of a process that does one large operation, with a temporary
// directory and without one. Another process prepares the file.
func BenchmarkTempStore(b *testing.B) {
	operations := []struct{ name, prepare, measure string }{
		{"migrate_200000x1kB", "create legacy", "open"},
		{"delete_50000x1kB", "small notes", "delete notes"},
		{"delete_1000x200kB", "large notes", "delete notes"},
	}
	for _, op := range operations {
		for _, dir := range []string{"tmp", "no_tmp"} {
			b.Run(op.name+"/"+dir, func(b *testing.B) {
				for b.Loop() {
					c := newContainer(b)
					c.mkdir(b, dir)

					c.run(b, []string{childMode + "=" + op.prepare}, "/data/store.db")
					_, state := c.run(b, []string{childMode + "=" + op.measure}, "/data/store.db")

					peakKiB := state.SysUsage().(*syscall.Rusage).Maxrss
					b.ReportMetric(float64(peakKiB)*1024/1e6, "peak-MB")
				}
				b.ReportMetric(0, "ns/op") // It would include the preparation.
			})
		}
	}
}

// childNotes returns a child that calls use with the service notes.
func childNotes(use func(context.Context, *noteService) error) func(context.Context, []string) error {
	return func(ctx context.Context, args []string) error {
		db, err := sqlite.Open(ctx, args[0], sqlite.Config{Durability: sqlite.Relaxed})
		if err != nil {
			return err
		}
		s, err := goferry.Open(ctx, db, notes)
		if err != nil {
			return err
		}
		return errors.Join(use(ctx, s), s.Close(ctx), db.Close())
	}
}

// writeNotes returns a function that gives the key "ann" count entries of size bytes.
func writeNotes(count, size int) func(context.Context, *noteService) error {
	return func(ctx context.Context, s *noteService) error {
		requests := make([]goferry.Request[string], 50)
		note := strings.Repeat("x", size)

		for first := 0; first < count; first += len(requests) {
			for i := range requests {
				requests[i] = goferry.Request[string]{Key: "ann", ID: fmt.Sprint(first + i), Command: note}
			}

			_, errs := s.SubmitAll(ctx, requests)
			if err := errors.Join(errs...); err != nil {
				return err
			}
		}
		return nil
	}
}
