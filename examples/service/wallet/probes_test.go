package main

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
)

func wantStatus(t *testing.T, wallets *Wallets, path string, want int) {
	t.Helper()
	got := httptest.NewRecorder()
	routes(wallets).ServeHTTP(got, httptest.NewRequest(http.MethodGet, path, nil))
	if got.Code != want {
		t.Errorf("%s: got the status %d, want %d", path, got.Code, want)
	}
}

func TestOneUnusableWalletLeavesAnInstanceReady(t *testing.T) {
	t.Parallel()
	db := goferry.Memory()

	old := openWallets(t, db, definition())
	for _, id := range []string{"1", "2"} {
		_, err := old.Submit(t.Context(), "alice", id, Deposit{Cents: 5})
		must(t, err)
	}
	must(t, old.WaitIdle(t.Context()))
	_, err := old.Trim(t.Context(), "alice", 1)
	must(t, err)

	// Without Migrate, a higher version cannot use a trimmed key.
	upgraded := definition()
	upgraded.Version++
	wallets := openWallets(t, db, upgraded)
	wantStatus(t, wallets, "/wallets/alice", http.StatusServiceUnavailable)
	if err := wallets.Health(t.Context(), time.Hour); !errors.Is(err, goferry.ErrVersion) {
		t.Errorf("got the health %v, want ErrVersion", err)
	}

	wantStatus(t, wallets, "/readyz", http.StatusOK)
}

func TestAnInstanceWithoutItsDatabaseIsNotReady(t *testing.T) {
	t.Parallel()
	db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "wallets.db"), sqlite.Config{})
	must(t, err)

	wallets := openWallets(t, db, definition())
	wantStatus(t, wallets, "/readyz", http.StatusOK)

	must(t, db.Close())
	wantStatus(t, wallets, "/readyz", http.StatusServiceUnavailable)
}
