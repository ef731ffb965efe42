package sqlite_test

import (
	"context"
	"database/sql"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/sqlite"
)

var counter = goferry.Define("counter", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })

type kindFunc func(name string) durable.Kind

func (f kindFunc) Kind(name string) durable.Kind { return f(name) }

type wrapper struct{ durable.Kind }

func (w wrapper) Unwrap() any { return w.Kind }

// txOnly has transactions, and hides every other optional interface.
type txOnly struct{ durable.TxEngine }

// openWrapped opens a service with a view of type Tx on a wrapped engine, and returns what Open logged.
func openWrapped[Tx any](t *testing.T, wrap func(durable.Kind) durable.Kind) (_ *goferry.Service[int, int, int], logged string, _ error) {
	db, d, log := open(t, newFile(t), sqlite.Config{}), counter, &strings.Builder{}
	d.Logger = slog.New(slog.NewTextHandler(log, nil))
	d.Views = []goferry.View[int]{goferry.TxView("sums", func(context.Context, Tx, []goferry.Entry[int]) error { return nil })}
	s, err := goferry.Open(t.Context(), kindFunc(func(name string) durable.Kind { return wrap(db.Kind(name)) }), d)
	if err == nil {
		t.Cleanup(func() { s.Close(context.Background()) })
	}
	return s, log.String(), err
}

func TestWrappersKeepCapabilities(t *testing.T) {
	t.Parallel()
	wrap := func(k durable.Kind) durable.Kind { return wrapper{durable.LogsOnly(wrapper{k})} }
	kind := open(t, newFile(t), sqlite.Config{}).Kind("k")
	if got, want := enginetest.Lacks(wrap(kind)), []string{"CongestionReporter", "LagPoller", "Clock"}; !slices.Equal(got, want) {
		t.Errorf("a wrapper lacks %v, want %v", got, want)
	}
	want := []string{"TxEngine", "KeyRegistrar", "MarkReader", "TurnEngine", "StopReporter", "Scrubber", "CongestionReporter", "SharingReporter", "LagPoller", "RowFinder", "Copier", "LogCopier", "Expirer"}
	if got := enginetest.Lacks(struct{ durable.Kind }{kind}); !slices.Equal(got, want) {
		t.Errorf("a wrapper without Unwrap lacks %v, want %v", got, want)
	}
	if _, _, err := openWrapped[*sql.Tx](t, wrap); err == nil || !strings.Contains(err.Error(), "is not *sqlite.Tx") {
		t.Errorf("the wrong transaction type: got %v, want an error that names the right one", err)
	}
	s, logged, err := openWrapped[*sqlite.Tx](t, wrap)
	if err != nil || logged != "" {
		t.Fatalf("got %v and the log %q, want neither", err, logged)
	}
	if result, err := s.Submit(t.Context(), "k", "a", 1); err != nil || result.ViewErr != nil {
		t.Errorf("got %+v, %v, want it projected", result, err)
	}
}

func TestOpenReportsUncheckedTransactions(t *testing.T) {
	t.Parallel()
	opaque := func(k durable.Kind) durable.Kind { return durable.LogsOnly(txOnly{k.(durable.TxEngine)}) }
	if _, logged, err := openWrapped[*sql.Tx](t, opaque); err != nil || !strings.Contains(logged, "cannot check the view's transaction type") {
		t.Errorf("without CheckTx: got %v and the log %q, want a warning", err, logged)
	}
}
