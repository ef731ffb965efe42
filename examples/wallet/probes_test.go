package main

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
)

func statusOf(wallets *Wallets, path string) int {
	got := httptest.NewRecorder()
	routes(wallets).ServeHTTP(got, httptest.NewRequest(http.MethodGet, path, nil))
	return got.Code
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
	must(t, assert.Err(old.Trim(t.Context(), "alice", 1)))

	// Without Migrate, a higher version cannot use a trimmed key.
	upgraded := definition()
	upgraded.Version++
	wallets := openWallets(t, db, upgraded)
	assert.Equal(t, statusOf(wallets, "/wallets/alice"), http.StatusServiceUnavailable)
	assert.ErrorIs(t, wallets.Health(t.Context(), time.Hour), goferry.ErrVersion)

	assert.Equal(t, statusOf(wallets, "/readyz"), http.StatusOK)
}

func TestAnInstanceWithoutItsDatabaseIsNotReady(t *testing.T) {
	t.Parallel()
	db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "wallets.db"), sqlite.Config{})
	must(t, err)

	wallets := openWallets(t, db, definition())
	assert.Equal(t, statusOf(wallets, "/readyz"), http.StatusOK)

	must(t, db.Close())
	assert.Equal(t, statusOf(wallets, "/readyz"), http.StatusServiceUnavailable)
}
