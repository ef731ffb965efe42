package sqlite

import (
	"errors"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
)

// Writes that share a transaction do the same as writes that come one by one (law Isolation).
func TestBatches(t *testing.T) {
	t.Parallel()
	alone, _ := openFile(t)
	together, _ := openFile(t)
	storetest.Batches(t, engine{alone, "test"}, engine{together, "test"}, func() {
		together.sharedWrites.Close()
		together.sharedWrites = storetest.Gathered(together.commit)
	})
}

func TestPages(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	storetest.Pages(t, engine{db, "test"}, func() (rows int) {
		err := db.pool().QueryRow(`SELECT (SELECT count(*) FROM log) + (SELECT count(*) FROM entry) +
			(SELECT count(*) FROM mark) + (SELECT count(*) FROM left_out) + (SELECT count(*) FROM log_view)`).Scan(&rows)
		if err != nil {
			t.Fatal(err)
		}
		return rows
	})
}

func TestCosts(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	storetest.Costs(t, engine{db, "test"}, func() storetest.Cost {
		stats := db.Stats()
		return storetest.Cost{Operations: stats.Operations, Transactions: stats.Transactions}
	}, nil)
}

func TestClosed(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	for range 2 {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}
	for _, call := range storetest.Calls {
		err := call.Do(engine{db, "test"}, storetest.Args{Context: t.Context(), Key: "k", Text: "1", View: "v"})
		if !errors.Is(err, backends.ErrRefused) || !errors.Is(err, ErrClosed) {
			t.Errorf("%s: got %v, want ErrClosed", call.Name, err)
		}
	}
}

func TestDefaults(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ config, want Config }{
		{Config{}, Config{Durability: Full, BusyTimeout: 5 * time.Second, Readers: 4, MaxGroup: 256, ViewTimeout: time.Second, LegacyKind: "default"}},
		{Config{Durability: Relaxed, BusyTimeout: time.Second, Readers: 2, MaxGroup: 3, ViewTimeout: time.Minute, LegacyKind: "old"}, Config{Durability: Relaxed, BusyTimeout: time.Second, Readers: 2, MaxGroup: 3, ViewTimeout: time.Minute, LegacyKind: "old"}},
	} {
		if got, err := tt.config.withDefaults(); got != tt.want || err != nil {
			t.Errorf("%+v: got %+v, %v, want %+v", tt.config, got, err, tt.want)
		}
	}
}
