package storetest

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
)

// Turns checks the [durable.TurnEngine] of one kind in two instances of a database.
func Turns(t *testing.T, a, b durable.Kind) {
	t.Helper()
	ctx, body := t.Context(), []byte("0")
	if _, _, err := a.CommitLog(ctx, "k", 0, body, []durable.StoredEntry{{ID: "1", Body: body}}); err != nil {
		t.Fatal(err)
	}
	first, second := a.(durable.TurnEngine), b.(durable.TurnEngine)
	take := func(e durable.TurnEngine, key string, hold time.Duration) (release func()) {
		Until(t, "a turn", func() bool {
			release = e.TakeTurn(ctx, key, time.Second, hold)
			return release != nil
		})
		return release
	}

	release := take(first, "k", Patience)
	if _, err := b.Commit(ctx, "k", 0, durable.StoredRecord{Body: body}); err != nil {
		t.Errorf("a commit out of turn: %v", err)
	}
	wantContended(ctx, t, b, true)
	if stolen := second.TakeTurn(ctx, "k", 50*time.Millisecond, Patience); stolen != nil {
		t.Error("two instances have the turn")
		stolen()
	}
	take(second, "another key", Patience)()
	release()
	take(second, "k", Patience)()
	wantContended(ctx, t, b, false)

	if !testing.Short() { // The turn of a frozen process expires.
		defer take(first, "k", 50*time.Millisecond)()
		take(second, "k", 50*time.Millisecond)()
	}
}

func wantContended(ctx context.Context, t *testing.T, kind durable.Kind, want bool) {
	t.Helper()
	if log, err := kind.ReadLog(ctx, "k", nil); err != nil || log.Contended != want {
		t.Errorf("log: got %v, %v, want contended: %v", log.Contended, err, want)
	}
	if record, err := kind.Read(ctx, "k"); err != nil || record.Contended != want {
		t.Errorf("record: got %v, %v, want contended: %v", record.Contended, err, want)
	}
}
