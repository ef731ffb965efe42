package service_test

import (
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
)

// doubling gives the service a version in which every event counts twice.
func doubling(version int) option {
	return func(d *service.Definition) {
		d.Version = version
		d.Evolve = func(state, event any) any { return evolve(evolve(state, event), event) }
	}
}

// migrating adds a Migrate that adds 1000 times the stored version to the balance.
func migrating(d *service.Definition) {
	d.Migrate = func(version int, stored []byte) (any, error) {
		var a account
		err := json.Unmarshal(stored, &a)
		a.Balance += 1000 * version
		return a, err
	}
}

// beforeEvolve calls do before each call of evolve.
func beforeEvolve(do func()) option {
	return func(d *service.Definition) {
		d.Evolve = func(state, event any) any {
			do()
			return evolve(state, event)
		}
	}
}

// writeDeposits appends n deposits of 1 to the key "a", stores head, and trims the entries before first.
func (db *database) writeDeposits(n int, head envelope.Head, first int64) {
	deposit := envelope.Entry{Time: time.Now().UnixMicro(), Events: []envelope.Value{added(1)}}
	db.write("a", head, slices.Repeat([]envelope.Entry{deposit}, n)...)

	if first > 0 {
		assert.NoError(db, assert.Err(db.logs(bankName).Trim(db.Context(), "a", first)))
	}
}

func TestWhereVersionTwoGetsTheStateOfAnotherVersionFrom(t *testing.T) {
	previous := func(version int) envelope.Snapshot {
		return envelope.Snapshot{Version: version, Offset: 2, State: `{"Balance":20}`}
	}

	// The log has five deposits of 1, and its state has a balance of 500.
	for name, test := range map[string]struct {
		head    envelope.Head
		first   int64
		migrate bool
		want    int
		wantErr string
	}{
		"all entries":                      {head: envelope.Head{Version: 1}, migrate: true, want: 5},
		"the entries since a deletion":     {head: envelope.Head{Version: 1, Start: 2}, first: 2, want: 3},
		"its own last state":               {head: envelope.Head{Version: 3, Previous: previous(2)}, want: 23},
		"its own last state after a trim":  {head: envelope.Head{Version: 3, Previous: previous(2)}, first: 2, want: 23},
		"not a state before a deletion":    {head: envelope.Head{Version: 3, Previous: previous(2), Start: 2}, want: 3},
		"not the state of a third version": {head: envelope.Head{Version: 3, Previous: previous(1)}, migrate: true, want: 5},
		"the current state, migrated":      {head: envelope.Head{Version: 1, Previous: previous(0)}, first: 1, migrate: true, want: 1500},
		"the previous state, migrated":     {head: envelope.Head{Version: 3, Previous: previous(1)}, first: 2, migrate: true, want: 1023},

		"an upgrade without Migrate":     {head: envelope.Head{Version: 1}, first: 1, wantErr: "set Definition.Migrate"},
		"a rollback without Migrate":     {head: envelope.Head{Version: 3, Previous: previous(1)}, first: 2, wantErr: "3 is newer"},
		"a rollback from newer versions": {head: envelope.Head{Version: 4, Previous: previous(3)}, first: 2, migrate: true, wantErr: "4 is newer"},
		"a rollback after a longer trim": {head: envelope.Head{Version: 3, Previous: previous(2)}, first: 3, migrate: true, wantErr: "3 is newer"},
		"a migration after a long trim":  {head: envelope.Head{Version: 3, Previous: previous(1)}, first: 3, migrate: true, wantErr: "3 is newer"},
	} {
		runCase(t, name, func(db *database) {
			test.head.State = `{"Balance":500}`
			db.writeDeposits(5, test.head, test.first)

			options := []option{withVersion(2)}
			if test.migrate {
				options = append(options, migrating)
			}
			b := db.open(options...)

			if test.wantErr == "" {
				assert.Equal(db, b.balance("a"), test.want)
				assert.Equal(db, db.log("a").State, test.head)
				return
			}

			_, _, err := b.State(db.Context(), "a")
			assert.ErrorIs(db, err, service.ErrVersion)
			assert.ErrorContains(db, err, test.wantErr)
		})
	}
}

func TestAFailureOfMigrateIsReturned(t *testing.T) {
	for want, migrate := range map[string]func(int, []byte) (any, error){
		"migrate the state from version 0: broken": func(int, []byte) (any, error) { return account{}, errBroken },
		"Migrate panics": func(int, []byte) (any, error) { panic("Migrate panics") },
	} {
		runCase(t, want, func(db *database) {
			db.writeDeposits(2, envelope.Head{State: "{}"}, 1)
			b := db.open(withVersion(1), func(d *service.Definition) { d.Migrate = migrate })

			_, _, err := b.State(db.Context(), "a")
			assert.ErrorContains(db, err, want)
		})
	}
}

func TestACommitKeepsTheLastStateOfAnotherVersion(t *testing.T) {
	run(t, func(db *database) {
		old, current := db.open(withVersion(1)), db.open(doubling(2))
		old.apply("a", change{Add: 1})
		assert.Equal(db, db.log("a").State.Previous, envelope.Snapshot{})

		current.apply("a", change{Add: 2}, change{Add: 4})
		assert.Equal(db, db.log("a").State.Previous, envelope.Snapshot{Version: 1, Offset: 1, State: `{"Balance":1}`})

		old.apply("a", change{Add: 8})
		assert.Equal(db, db.log("a").State.Previous, envelope.Snapshot{Version: 2, Offset: 3, State: `{"Balance":14}`})
		assert.EqualSlices(db, []int{old.balance("a"), current.balance("a")}, []int{15, 30})

		old.delete("a")
		current.apply("a", change{Add: 1})
		assert.Equal(db, db.log("a").State, envelope.Head{Version: 2, State: `{"Balance":2}`, Start: 5})
	})
}

func TestTheStateOfAnotherVersionGivesWayIfTheHeadIsTooLarge(t *testing.T) {
	tooLarge := func() error { return &backends.Error{Class: backends.ErrRefused, Err: backends.ErrTooLarge} }

	run(t, func(db *database) {
		db.open().apply("a", change{Add: 1})
		b := db.open(withVersion(1))

		db.once(bankName, opCommit, tooLarge)
		b.apply("a", change{Add: 1})
		assert.Equal(db, db.log("a").State, envelope.Head{Version: 1, State: `{"Balance":2}`})

		db.once(bankName, opCommit, tooLarge)
		assert.ErrorIs(db, assert.Err(b.submit("b", "1", change{Add: 1})), backends.ErrTooLarge)
	})
}

func TestHealthFailsWhileAKeyOfAnotherVersionIsUnusable(t *testing.T) {
	for name, repair := range map[string]func(bank){
		"migrated": func(b bank) { b.db.open(withVersion(1), migrating).apply("a", change{}) },
		"deleted":  func(b bank) { b.delete("a") },
		"purged":   func(b bank) { b.db.purge("a") },
	} {
		runCase(t, name, func(db *database) {
			db.writeDeposits(2, envelope.Head{State: "{}"}, 1)
			b := db.open(withVersion(1))
			assert.NoError(db, b.Health(db.Context(), time.Hour))

			assert.ErrorIs(db, assert.Err(b.submit("a", "1", change{})), service.ErrVersion)
			for range 2 {
				assert.ErrorIs(db, b.Health(db.Context(), time.Hour), service.ErrVersion)
			}

			repair(b)
			reads := func() int { return db.count(opRead, func() { assert.NoError(db, b.Health(db.Context(), time.Hour)) }) }
			assert.EqualSlices(db, []int{reads(), reads()}, []int{2, 1})
		})
	}
}

func TestOpenLooksForKeysThatNeedAMissingMigrate(t *testing.T) {
	retaining := func(d *service.Definition) { d.Retention.Entries = time.Hour }

	for name, test := range map[string]struct {
		options []option
		want    int
	}{
		"no Migrate":     {[]option{retaining, withVersion(1)}, 1},
		"no retention":   {[]option{withVersion(1)}, 0},
		"a Migrate":      {[]option{retaining, withVersion(1), migrating}, 0},
		"version 0":      {[]option{retaining}, 0},
		"stored version": {[]option{retaining, withVersion(2)}, 0},
	} {
		runCase(t, name, func(db *database) {
			writer := db.open(withVersion(2))
			for _, key := range []string{"a", "b"} {
				writer.submitAll(deposits(key, "1", "2"))
				writer.trim(key, 1)
			}

			b := db.open(test.options...)
			assert.Equal(db, db.logged("cannot use trimmed keys"), test.want)
			assert.Equal(db, b.Health(db.Context(), time.Hour) != nil, test.want > 0)
		})
	}
}

func TestTheSearchOfOpenIsLimitedInKeysAndInTime(t *testing.T) {
	run(t, func(db *database) {
		for _, key := range numbers(130) {
			db.write(key, envelope.Head{State: "{}"}, envelope.Entry{Time: time.Now().UnixMicro()})
		}
		db.on(bankName, opRead, func(c call) error { return hang(c.ctx) })

		began := time.Now()
		reads := db.count(opRead, func() {
			db.open(withVersion(1), func(d *service.Definition) { d.Retention.Entries = time.Hour })
		})
		assert.Equal(db, reads, 128)
		assert.Equal(db, time.Since(began), 5*time.Second)
		assert.Equal(db, db.logged("cannot use trimmed keys"), 0)
	})
}

func TestALogWithoutAStateIsForeign(t *testing.T) {
	run(t, func(db *database) {
		_, _, err := db.engine(bankName).CommitLog(db.Context(), "a", 0, []byte("{}"), []durable.StoredEntry{{ID: "1", Body: []byte("{}")}})
		assert.Must(db, err)

		assert.ErrorIs(db, assert.Err(db.open().submit("a", "new", change{})), envelope.ErrForeign)
	})
}

func TestAnUndecodableStateIsRebuiltOnlyIfItsEntriesGiveTheSameJSON(t *testing.T) {
	// A phase of 2 can be encoded, but not decoded.
	phases := func(d *service.Definition) {
		d.StateType = reflect.TypeFor[phase]()
		d.Evolve = func(state, _ any) any { return state.(phase) + 1 }
	}

	for name, test := range map[string]struct {
		entries int
		head    envelope.Head
		first   int64
		want    error
	}{
		"the same JSON":    {2, envelope.Head{State: `"2"`}, 0, nil},
		"after a deletion": {3, envelope.Head{State: `"2"`, Start: 1}, 1, nil},
		"other JSON":       {1, envelope.Head{State: `"2"`}, 0, backends.ErrUndecodable},
		"trimmed entries":  {2, envelope.Head{State: `"2"`}, 1, backends.ErrUndecodable},
	} {
		runCase(t, name, func(db *database) {
			db.writeDeposits(test.entries, test.head, test.first)

			state, _, err := db.open(phases).State(db.Context(), "a")
			assert.ErrorIs(db, err, test.want)
			assert.Equal(db, state == phase(2), test.want == nil)
		})
	}

	runCase(t, "entries that cannot be read", func(db *database) {
		db.write("a", envelope.Head{State: `"2"`}, envelope.Entry{Events: []envelope.Value{{Data: `"no event"`}}})
		b := db.open(phases)

		_, _, err := b.State(db.Context(), "a")
		assert.ErrorContains(db, err, "raise Definition.Version")

		db.fail(bankName, opEntries)
		_, _, err = b.State(db.Context(), "a")
		assert.ErrorIs(db, err, errAway)
	})
}

// rebuilder is a build of version 1 that counts its calls of evolve.
type rebuilder struct {
	bank
	evolved atomic.Int64
}

func (db *database) openRebuilder(entries int) *rebuilder {
	db.writeDeposits(entries, envelope.Head{State: "{}"}, 0)

	r := new(rebuilder)
	r.bank = db.open(withVersion(1), beforeEvolve(func() { r.evolved.Add(1) }))
	return r
}

// replayed reads the key "a", which must have balance, and returns how many events that has applied.
func (r *rebuilder) replayed(balance int) int64 {
	r.db.Helper()

	r.evolved.Store(0)
	assert.Equal(r.db, r.balance("a"), balance)
	return r.evolved.Load()
}

func TestOnlyALongRebuildKeepsItsProgress(t *testing.T) {
	run(t, func(db *database) {
		r := db.openRebuilder(256)
		assert.EqualSlices(db, []int64{r.replayed(256), r.replayed(256)}, []int64{256, 256})

		db.writeDeposits(1, envelope.Head{State: "{}"}, 0)
		assert.EqualSlices(db, []int64{r.replayed(257), r.replayed(257)}, []int64{257, 0})

		db.writeDeposits(2, envelope.Head{State: "{}"}, 0)
		assert.Equal(db, r.replayed(259), 2)

		// A commit stores the result, so the progress is dropped.
		r.apply("a", change{})
		db.writeDeposits(1, envelope.Head{State: "{}"}, 0)
		assert.Equal(db, r.replayed(260), 260)
	})
}

func TestTheProgressOfARebuildIsNotUsedForAnotherLog(t *testing.T) {
	runCase(t, "purged", func(db *database) {
		r := db.openRebuilder(257)
		r.replayed(257)

		db.purge("a")
		sleep(time.Millisecond)
		db.writeDeposits(258, envelope.Head{State: "{}"}, 0)
		assert.Equal(db, r.replayed(258), 258)
	})

	runCase(t, "deleted", func(db *database) {
		r := db.openRebuilder(257)
		r.replayed(257)

		db.writeDeposits(258, envelope.Head{State: "{}", Start: 258}, 0)
		assert.Equal(db, r.replayed(257), 257)
	})
}

func TestARebuildThatIsCancelledContinuesWhereItStopped(t *testing.T) {
	run(t, func(db *database) {
		db.writeDeposits(257, envelope.Head{State: "{}"}, 0)

		ctx, cancel := context.WithCancel(db.Context())
		defer cancel()
		evolved := 0
		b := db.open(withVersion(1), beforeEvolve(func() {
			evolved++
			if evolved == 100 {
				cancel()
			}
		}))

		_, _, err := b.State(ctx, "a")
		assert.ErrorIs(db, err, context.Canceled)
		assert.Equal(db, evolved, 100)

		assert.Equal(db, b.balance("a"), 257)
		assert.Equal(db, evolved, 257)
	})
}

func TestTheRebuildsOfAKeyRunOneAfterAnother(t *testing.T) {
	run(t, func(db *database) {
		r := db.openRebuilder(257)
		proceed := make(chan error)
		db.once(bankName, opEntries, func() error { return <-proceed })

		read := func(ctx context.Context) chan error {
			return background(func() error {
				_, _, err := r.State(ctx, "a")
				return err
			})
		}
		ctx, cancel := context.WithCancel(db.Context())
		first, second, impatient := read(db.Context()), read(db.Context()), read(ctx)

		// Any other failure after the cancellation would wrap the context's error, so compare the errors exactly.
		cancel()
		assert.Equal(db, <-impatient, context.Canceled)

		close(proceed)
		assert.NoError(db, <-first)
		assert.NoError(db, <-second)
		assert.Equal(db, r.evolved.Load(), 257)
	})
}

func TestARebuildKeepsNoProgressThatItCouldNotDecode(t *testing.T) {
	run(t, func(db *database) {
		db.writeDeposits(257, envelope.Head{State: "{}"}, 0)
		b := db.open(withVersion(1), func(d *service.Definition) {
			d.StateType = reflect.TypeFor[phase]()
			d.Evolve = func(_, _ any) any { return phase(2) } // It can be encoded, but not decoded.
		})

		for range 2 {
			state, _, err := b.State(db.Context(), "a")
			assert.NoError(db, err)
			assert.Equal(db, state, any(phase(2)))
		}
	})
}

func TestARebuildDoesNotSkipEntriesThatAreTrimmedMeanwhile(t *testing.T) {
	run(t, func(db *database) {
		r := db.openRebuilder(3)
		db.once(bankName, opEntries, func() error { return assert.Err(db.logs(bankName).Trim(db.Context(), "a", 1)) })

		_, _, err := r.State(db.Context(), "a")
		assert.ErrorIs(db, err, service.ErrVersion)
	})
}
