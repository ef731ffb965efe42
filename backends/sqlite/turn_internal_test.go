package sqlite

import (
	"errors"
	"path/filepath"
	"testing"
	"time"
)

func TestSimultaneousTicketsAreOrdered(t *testing.T) {
	t.Parallel()
	queue, now := filepath.Join(t.TempDir(), "queue"), time.Now()
	first, errFirst := addTicket(queue, now)
	second, errSecond := addTicket(queue, now)
	if err := errors.Join(errFirst, errSecond); err != nil {
		t.Fatal(err)
	}
	if hasEarlier(queue, first, time.Hour) || !hasEarlier(queue, second, time.Hour) {
		t.Errorf("got the tickets %s and %s, want only the second to wait", first, second)
	}
}
