package durable_test

import (
	"context"
	"errors"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
)

var errFull = errors.New("the disk is full")

// unfinished is an engine that cannot complete a registration.
type unfinished struct{ *logMaps }

func (unfinished) RegisterKey(context.Context, string, string) error { return errFull }
func (unfinished) Register(context.Context, string) error            { return errFull }
func (unfinished) Registering(context.Context, string) (bool, error) { return true, nil }

func TestFailedRegistrationHidesNoPendingKey(t *testing.T) {
	t.Parallel()
	engine := newLogMaps()
	_, _, err := engine.CommitLog(t.Context(), "k", 0, []byte("1"), []durable.StoredEntry{{ID: "a"}})
	if err := errors.Join(err, storetest.OfNamesInLogs(engine).RegisterKey(t.Context(), "k", "view")); err != nil {
		t.Fatal(err)
	}
	keys, err := lastOf(storetest.OfNamesInLogs(unfinished{engine}).Behind(t.Context(), "view"))
	if keys != 1 || !errors.Is(err, errFull) {
		t.Errorf("got %d keys and %v, want 1 and the error of the registration", keys, err)
	}
}
