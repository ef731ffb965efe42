//go:build !race

package main

import (
	"context"
	"crypto/rand"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim"
)

// TestLive runs the probe and the conformance suite on the spreadsheet SHEETSQ_LIVE_SPREADSHEET, with
// application-default credentials, and leaves many tables in it. Without that variable it uses the
// fake. It has never run against the live service.
func TestLive(t *testing.T) {
	t.Parallel()
	ctx, connect, id, quota := context.Background(), connectByFlags, os.Getenv("SHEETSQ_LIVE_SPREADSHEET"), 0
	live := id != ""
	if !live {
		if testing.Short() {
			t.Skip("makes thousands of API calls")
		}
		began := time.Now()
		server := sheetstest.New(sheetstest.Options{Faults: func(c sheetstest.Call) (f sheetstest.Fault) {
			if virtual := time.Now().Before(began); virtual {
				f.Delay = time.Duration(400+c.N*73%200) * time.Millisecond
			}
			return f
		}})
		connect, id, quota = connectTo(server), server.Create("Spare"), -1
	}
	probe := func(t *testing.T) {
		assert.Equal(t, run(ctx, connect, []string{"sheetsq", "-spreadsheet", id, "probe"}, t.Output(), t.Output()), 0)
	}
	if live {
		probe(t)
	} else {
		synctest.Test(t, probe)
	}

	var kind string
	open := func(t *testing.T, _ *storetest.NameViews) *storetest.NameViews {
		service, err := connect(ctx, app(connect))
		assert.Must(t, err)
		queue := sheets.Open(service, id, sheets.Config{Tables: sheetstore.Tables(kind), Quota: quota})
		db := sheetstore.New(queue)
		t.Cleanup(func() {
			assert.Must(t, db.Close(ctx))
			assert.Must(t, queue.Close(ctx))
		})
		assert.Must(t, queue.Initialize(ctx))
		return storetest.OfNames(db.Kind(kind))
	}
	kit := sim.ForViewStore(func(t *testing.T) *storetest.NameViews {
		kind = "live" + rand.Text()[:8]
		return open(t, nil)
	}, (*storetest.NameViews).View)
	kit.SecondHandle, kit.Reopen, kit.VirtualTime, kit.Histories, kit.Seed = open, open, !live, 5, 1
	kit.Test(t)
}
