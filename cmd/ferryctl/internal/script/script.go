// Package script runs end-to-end test scripts for ferryctl against any type of store.
package script

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/cmd/ferryctl/internal/stores"
)

// Run runs the scripts in dir, with the variables of vars. They have commands of their own:
//
//	seed ADDRESS   fills an empty store: see [Seed]
//	serve ADDRESS  writes as a service would: a new record, a new entry, a record less
//	stall ADDRESS  parks entry 5 of the seeded view "statement", and stalls the view at entry 10
//	reset ADDRESS  drops both seeded views of logs, and registers "statement" again
//	bank ADDRESS   runs a service with two state versions, a trimmed key and a stuck message
//	routed ADDRESS runs a service with a stuck route and a waiting timer
//	retain ADDRESS runs retention for the service "counter", whose only key is "counter" too
//	odd ADDRESS    stores logs whose keys are printed with escapes: see oddKeys
//	pay ADDRESS    runs pipelines of package outbox: see runOutboxes
//	expire ADDRESS expires the oldest row of each of their keys, and books it again for one: see expireOutboxes
//	bodies ADDRESS stores records of other pipelines: see oddBodies
//	crowd ADDRESS  stores records with oddKeys, and more than a page of others
//	stock ADDRESS  runs an outbox on a table of postgres.OpenTable: see runStock
//	bundle ADDRESS runs that outbox on bundled rows
//	import ADDRESS imports lines of which some are rejected: see runImport
//	funds ADDRESS  prints the balance of that key as each version reads it
func Run(t *testing.T, dir string, vars func(*testscript.Env) error) {
	command := func(do func(context.Context, *stores.Store) error) func(*testscript.TestScript, bool, []string) {
		return func(ts *testscript.TestScript, _ bool, args []string) {
			address := args[0]
			if !strings.Contains(address, "://") {
				address = ts.MkAbs(address)
			}
			store, err := stores.Open(t.Context(), address, true)
			ts.Check(err)
			ts.Check(errors.Join(do(t.Context(), store), store.Close()))
		}
	}
	testscript.Run(t, testscript.Params{
		Dir: dir, Setup: vars, RequireExplicitExec: true,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"seed": command(Seed), "serve": command(serve), "stall": command(stall), "reset": command(reset),
			"bank": command(stickTransfer), "routed": command(stickRoute), "odd": command(seedOddKeys), "retain": command(runRetention),
			"pay": command(runOutboxes), "expire": command(expireOutboxes), "bodies": command(seedOddBodies), "crowd": command(seedCrowd),
			"bundle": command(runBundledStock),
			"stock": func(ts *testscript.TestScript, not bool, args []string) {
				command(func(ctx context.Context, s *stores.Store) error { return runStock(ctx, s, args[0]) })(ts, not, args)
			},
			"import": func(ts *testscript.TestScript, not bool, args []string) {
				command(func(ctx context.Context, s *stores.Store) error { return runImport(ctx, s, ts.Stdout()) })(ts, not, args)
			},
			"funds": func(ts *testscript.TestScript, not bool, args []string) {
				command(func(ctx context.Context, s *stores.Store) error { return printFunds(ctx, s, ts.Stdout()) })(ts, not, args)
			},
		},
	})
}

// Secret is in everything that users have stored, so that nothing printed may have it.
const Secret = "payload"

// Seed makes a kind "accounts" with records, of which one is up to date, one pending and one parked,
// and if the store keeps logs a kind "ledger" with a log of 12 entries, of which the first 3 are
// trimmed, the view "statement" shows 10 but for one that it has refused, and the view "balances"
// all.
func Seed(ctx context.Context, s *stores.Store) error {
	accounts := s.Kind("accounts")
	for key, finish := range map[string]func(fence backends.Fence) error{
		"acme": func(fence backends.Fence) error {
			return accounts.Settle(ctx, "acme", fence, []byte(Secret), []durable.StoredRow{{ID: "e1", Body: []byte(Secret)}, {ID: "e2", Body: []byte(Secret)}})
		},
		"bolt": func(backends.Fence) error { return nil },
		"crux": func(fence backends.Fence) error {
			return accounts.Refuse(ctx, "crux", fence, `{"since": "2026-01-02T03:04:05Z", "tries": 7, "cause": "the name is too long"}`, true)
		},
	} {
		stored, err := accounts.Commit(ctx, key, 0, durable.StoredRecord{Behind: true, Body: []byte(Secret + key)})
		if err := errors.Join(err, finish(stored.Fence)); err != nil {
			return err
		}
	}
	ledger, ok := s.Kind("ledger").(durable.LogCopier)
	if !ok {
		return nil
	}
	if err := errors.Join(ledger.Register(ctx, "statement"), ledger.Register(ctx, "balances")); err != nil {
		return err
	}
	_, marks, err := ledger.CommitLog(ctx, "acme", 0, []byte(Secret), entries(0, 12))
	for _, mark := range marks {
		move := backends.Move{Shown: 12}
		if mark.View == "statement" {
			refusal := backends.Refusal{Since: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Tries: 7, Cause: "the text is too long"}
			move = backends.Move{Shown: 10, Left: []backends.Left{{Pos: 5, Refusal: refusal}}}
		}
		_, moveErr := ledger.MoveMark(ctx, "acme", mark, move)
		err = errors.Join(err, moveErr)
	}
	_, _, trimErr := ledger.TrimLog(ctx, "acme", 3)
	return errors.Join(err, trimErr)
}

func entries(from, to int64) (all []durable.StoredEntry) {
	for pos := from; pos < to; pos++ {
		all = append(all, durable.StoredEntry{Pos: pos, ID: fmt.Sprint("e", pos), Body: []byte(fmt.Sprint(Secret, pos))})
	}
	return all
}

func serve(ctx context.Context, s *stores.Store) error {
	accounts := s.Kind("accounts")
	held, err := accounts.Read(ctx, "bolt")
	_, commitErr := accounts.Commit(ctx, "bolt", held.Fence, durable.StoredRecord{Behind: true, Body: []byte("more")})
	_, createErr := accounts.Commit(ctx, "dune", 0, durable.StoredRecord{Body: []byte("new")})
	gone, readErr := accounts.Read(ctx, "acme")
	if err := errors.Join(err, commitErr, createErr, readErr, accounts.Delete(ctx, "acme", gone.Fence)); err != nil {
		return err
	}
	ledger, ok := s.Kind("ledger").(durable.LogCopier)
	if !ok {
		return nil
	}
	log, err := ledger.ReadLog(ctx, "acme", nil)
	_, _, logErr := ledger.CommitLog(ctx, "acme", log.Fence, []byte("more"), entries(log.Len, log.Len+1))
	return errors.Join(err, logErr)
}

func stall(ctx context.Context, s *stores.Store) error {
	const cause = `ERROR: invalid input syntax for type integer: "` + Secret + `" (SQLSTATE 22P02)`
	ledger := s.Kind("ledger").(durable.LogCopier)
	log, err := ledger.ReadLog(ctx, "acme", nil)
	if err != nil {
		return err
	}
	mark := log.Marks[slices.IndexFunc(log.Marks, func(m backends.Mark) bool { return m.View == "statement" })]
	parked := backends.Left{Pos: 5, Refusal: backends.Refusal{Since: time.Now(), Tries: 9, Cause: cause, Parked: true}}
	_, err = ledger.MoveMark(ctx, "acme", mark, backends.Move{Shown: 10, Stall: cause, Left: []backends.Left{parked}})
	return err
}

func reset(ctx context.Context, s *stores.Store) error {
	ledger := s.Kind("ledger").(durable.LogCopier)
	return errors.Join(ledger.Drop(ctx, "balances"), ledger.Drop(ctx, "statement"), ledger.Register(ctx, "statement"))
}
