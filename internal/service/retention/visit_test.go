package retention_test

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/store/bundled"
)

type ages = []time.Duration

func TestAPassRemovesExactlyWhatHasExpired(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		ages ages
		want string
	}{
		{"nothing has expired", ages{keepEntries, 0}, "0 1"},
		{"an entry has just expired", ages{keepEntries + tick, keepEntries, 0}, "(0) 1 2"},
		{"an ID has just expired", ages{keepIDs + tick, keepIDs, 0}, "(1) 2"},
		{"the only entry stays", ages{ancient}, "0"},
		{"the last entry stays", ages{ancient, ancient, ancient}, "2"},
		{"the last of two stays", ages{ancient, ancient}, "1"},
		{"a young first entry keeps all", ages{0, ancient, ancient}, "0 1 2"},
		{"a young entry keeps the later ones", ages{ancient, 0, ancient, ancient, 0}, "1 2 3 4"},
	}
	for _, test := range tests {
		runWithEachListing(t, test.name, func(db *database, p *process) {
			db.fill("k", test.ages...)
			p.pass()
			assert.Equal(db, db.ids("k"), test.want)
			assert.Equal(db, p.health(), "")
			assert.Equal(db, p.logged.String(), "")
		})
	}
}

func TestTheIDOfATrimmedEntryIsForgottenWhenItExpires(t *testing.T) {
	t.Parallel()
	runWithEachListing(t, "three keys", func(db *database, p *process) {
		db.fill("older", expired+tick, 0)
		db.fill("exact", expired, 0)
		db.fill("mixed", expired+tick, expired, expired+tick, 0)
		p.pass()
		assert.Equal(db, db.ids("older"), "(0) 1")

		p.passAfter(keepIDs - expired)
		assert.Equal(db, db.ids("older"), "1")
		assert.Equal(db, db.ids("exact"), "(0) 1")
		assert.Contains(db, db.ids("mixed"), "(1) (2) 3")

		p.passAfter(interval)
		assert.Equal(db, db.ids("exact"), "1")
		assert.Equal(db, db.ids("mixed"), "3")
	})
}

func TestAYoungIDKeepsTheLaterOnes(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("k", 0, 0, 0, 0)
		rows, err := db.engine(shop).Entries(db.Context(), "k", 0, 3)
		assert.Must(db, err)
		for i, age := range (ages{ancient, keepIDs, ancient}) { // This is how the time of an ID is stored.
			rows[i].Body = binary.BigEndian.AppendUint64(nil, uint64(time.Now().Add(-age).UnixMicro()))
		}
		assert.Must(db, assert.Err(db.engine(shop).ExpireLog(db.Context(), "k", rows)))

		db.process().pass()
		assert.Equal(db, db.ids("k"), "(1) (2) 3")
	})
}

func TestIDsAreKeptWithoutAPolicyForThem(t *testing.T) {
	t.Parallel()
	runWithEachListing(t, "two passes", func(db *database, p *process) {
		p.IDs = 0
		db.fill("k", ancient, ancient, ancient, 0)
		db.trim(shop, "k", 1)

		p.pass()
		assert.Equal(db, p.keysOf("ids"), "")
		p.passAfter(ancient)
		assert.Equal(db, db.ids("k"), "(0) (1) (2) 3")
	})
}

func TestOnlyKnownKindsOfGeneratedIDsAreForgotten(t *testing.T) {
	t.Parallel()
	runWithEachListing(t, "two passes", func(db *database, p *process) {
		for _, id := range []string{"mine", "goferry:later:1", envelope.StateID(2, 2), envelope.TombstoneID(3), "goferry:", "last"} {
			db.add("k", id, ancient)
		}
		for range 2 {
			p.passAfter(interval)
			assert.Equal(db, db.ids("k"), "(goferry:later:1) (goferry:) last")
		}
	})
}

func TestAnIDWithoutATimeIsAsOldAsTheFirstEntry(t *testing.T) {
	t.Parallel()
	runWithEachListing(t, "young first entry", func(db *database, p *process) {
		db.fill("k", ancient, ancient, time.Minute, -ancient)
		db.trim(shop, "k", 2)
		p.pass()
		assert.Equal(db, db.ids("k"), "(0) (1) 2 3")

		// The IDs keep that time when the first entry is a later one.
		p.passAfter(keepIDs - time.Minute)
		assert.Equal(db, db.ids("k"), "(0) (1) (2) 3")
		p.passAfter(interval)
		assert.Equal(db, db.ids("k"), "3")
	})
	runWithEachListing(t, "old first entry", func(db *database, p *process) {
		db.fill("k", ancient, ancient)
		db.trim(shop, "k", 1)
		p.pass()
		assert.Equal(db, db.ids("k"), "1")
	})
}

func TestALongLogIsExpiredPageByPage(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("k", slices.Repeat(ages{expired}, 512)...)
		db.fill("k", slices.Repeat(ages{keepEntries + tick}, 300)...)
		db.fill("k", -ancient)
		p := db.process()

		p.pass()
		assert.Equal(db, db.read(shop, "k").First, 812)
		assert.Equal(db, strings.Count(db.ids("k"), "("), 812)
		assert.Equal(db, p.keysOf("secure"), "k")
		assert.EqualSlices(db, sizes(p.callsOf("entries")), []int64{1, 256, 256, 256, 45})

		// The search for expired IDs ends at the first that has not expired.
		p.passAfter(keepIDs - expired + tick)
		assert.Equal(db, strings.Count(db.ids("k"), "("), 300)
		assert.Equal(db, p.opsOn("k"), "read, entries, ids, expire, ids, expire, ids")

		p.passAfter(keepIDs)
		assert.Equal(db, db.ids("k"), "812")
		assert.Equal(db, p.opsOn("k"), "read, entries, ids, expire, ids, expire")
	})
}

func sizes(calls []call) (all []int64) {
	for _, c := range calls {
		all = append(all, c.size)
	}
	return all
}

func TestAPassStopsAtTheEarliestCheckpoint(t *testing.T) {
	t.Parallel()
	const heldUp = "lacks an expired entry"
	tests := []struct {
		name         string
		ages         ages
		a, b         int64
		want, health string
	}{
		{"the first view lags", ages{ancient, ancient, ancient, 0}, 1, 2, "1 2 3", `the view "a" ` + heldUp},
		{"the second view lags", ages{ancient, ancient, ancient, 0}, 2, 1, "1 2 3", `the view "b" ` + heldUp},
		{"a view has not begun", ages{ancient, ancient, 0}, 0, 3, "0 1 2", `the view "a" ` + heldUp},
		{"a view lacks a young entry", ages{ancient, 0, 0}, 1, 3, "1 2", ""},
		{"a view lacks only the last entry", ages{ancient, ancient}, 1, 2, "1", ""},
	}
	for _, test := range tests {
		runCase(t, test.name, func(db *database) {
			db.register(shop, "a", "b")
			db.fill("k", test.ages...)
			db.advance(shop, "k", "a", test.a)
			db.advance(shop, "k", "b", test.b)

			p := db.process()
			p.pass()
			assert.Equal(db, db.ids("k"), test.want)
			assert.Contains(db, p.health(), test.health)
			assert.Equal(db, p.health() == "", test.health == "")
		})
	}
}

func TestAViewThatIsRegisteredDuringAVisitKeepsItsEntries(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("k", ancient, ancient)
		p := db.process().removing()
		p.once("expire", "k", func() { db.register(shop, "new") })

		p.pass()
		assert.Equal(db, db.ids("k"), "0 1")
		assert.Contains(db, p.health(), `the view "new" lacks an expired entry`)
	})
}

func TestNothingIsTrimmedUnlessTheStateIsSecured(t *testing.T) {
	t.Parallel()
	for name, secure := range map[string]func(call) error{"error": fail, "panic": func(call) error { panic(errBroken) }} {
		runCase(t, name, func(db *database) {
			db.fill("bad", ancient, 0)
			db.fill("good", ancient, 0)
			p := db.process()
			p.on("secure", "bad", secure)

			p.pass()
			assert.Equal(db, db.ids("bad"), "0 1")
			assert.Equal(db, db.ids("good"), "1")
			assert.Contains(db, p.health(), skipped("bad", ""))
			assert.Contains(db, p.health(), "broken")
		})
	}
}

// upgraded appends an entry to a key whose previous version has stored the state before offset.
func (db *database) upgraded(key string, age time.Duration, offset int64) {
	db.commit(shop, key, "upgrade", age, envelope.Head{Version: 1, Previous: envelope.Snapshot{Offset: offset, State: "1"}})
}

func TestThePreviousStateIsDroppedOnceALaterEntryHasExpired(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("plain", ancient, 0)
		db.fill("k", ancient, ancient)
		db.upgraded("k", 0, 2)
		p := db.process()

		p.pass()
		assert.Equal(db, p.keysOf("drop previous"), "")

		p.passAfter(keepEntries + tick)
		assert.Equal(db, p.opsOn("k"), "read, entries, ids, drop previous")
		assert.EqualSlices(db, sizes(p.callsOf("drop previous")), []int64{3})

		p.passAfter(interval)
		assert.Equal(db, p.keysOf("read"), "")
	})
	run(t, func(db *database) {
		db.fill("k", ancient, ancient)
		db.upgraded("k", 0, 1)
		p := db.process()
		p.pass()
		assert.EqualSlices(db, sizes(p.callsOf("drop previous")), []int64{2})
	})
}

func TestThePreviousStateStaysWhileAViewHoldsUpTheKey(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.register(shop, "slow")
		db.fill("k", ancient, ancient)
		db.upgraded("k", 0, 0)
		db.advance(shop, "k", "slow", 1)
		p := db.process()

		p.pass()
		assert.Equal(db, p.keysOf("drop previous"), "")
		assert.Contains(db, p.health(), `the view "slow" lacks an expired entry`)
	})
}

func TestAnEntryWithoutATimeIsReportedAndKept(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name           string
		foreign, first int64
		want           string
	}{
		{"the first entry", 0, 0, "0 1 2 3"},
		{"a later entry", 1, 0, "0 1 2 3"},
		{"the first after a trim", 1, 1, "(0) 1 2 3"},
	}
	for _, test := range tests {
		runWithEachListing(t, test.name, func(db *database, p *process) {
			rows := make([]durable.StoredEntry, 4)
			for i := range rows {
				rows[i] = durable.StoredEntry{Pos: int64(i), ID: strconv.Itoa(i), Body: []byte(`{"time":1}`)}
			}
			rows[test.foreign].Body = []byte(`{}`)
			_, _, err := db.engine(shop).CommitLog(db.Context(), "k", 0, []byte(`{"version":0,"state":null}`), rows)
			assert.Must(db, err)
			db.trim(shop, "k", test.first)

			for range 2 {
				p.passAfter(interval)
				assert.Equal(db, db.ids("k"), test.want)
				assert.Equal(db, p.health(), skipped("k", envelope.ErrForeign.Error()))
			}
		})
	}
}

func TestAVisitEndsWhenAnotherHasOvertakenIt(t *testing.T) {
	t.Parallel()
	runCase(t, "before a read", func(db *database) {
		db.fill("k", ancient, ancient, ancient)
		p := db.process()
		p.once("entries", "k", func() { db.trim(shop, "k", 1) })
		p.pass()
		assert.Equal(db, p.opsOn("k"), "read, entries")
	})
	runCase(t, "before the second read", func(db *database) {
		db.fill("k", slices.Repeat(ages{ancient}, bundled.ShortLog+1)...) // A short log is read only once.
		p := db.process()
		p.on("entries", "k", func(c call) error {
			if c.size > 1 {
				db.trim(shop, "k", 1)
			}
			return nil
		})
		p.pass()
		assert.Equal(db, p.opsOn("k"), "read, entries, entries")
	})
	runCase(t, "before the second write", func(db *database) {
		db.fill("k", slices.Repeat(ages{ancient}, 600)...)
		db.upgraded("k", 0, 1)
		p := db.process()
		p.on("expire", "k", func(call) error {
			if len(p.callsOf("expire")) < 2 {
				return nil
			}
			rows, err := db.engine(shop).Entries(db.Context(), "k", 256, 512)
			for i := range rows {
				rows[i].Body = nil
			}
			return cmp.Or(err, assert.Err(db.engine(shop).ExpireLog(db.Context(), "k", rows)))
		})

		p.pass()
		assert.Equal(db, p.opsOn("k"), "read, entries, entries, secure, expire, entries, expire, drop previous")
		assert.Equal(db, p.health(), "")
	})
}

// The store could not tell the entries of the new log from those that the visit has read.
func TestAVisitEndsWhenItsKeyIsUsedAgainWithTheSameIDs(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("k", ancient, ancient, ancient)
		db.trim(shop, "k", 1)
		p := db.process()
		p.once("ids", "k", func() {
			db.purge(shop, "k")
			db.fill("k", 0, 0, 0)
		})

		p.pass()
		assert.Equal(db, db.ids("k"), "0 1 2")
		assert.Equal(db, p.health(), "")
	})
}

// Whatever happens to a key between two calls of a visit, no young entry or ID is lost, and nothing fails.
func TestAVisitYieldsToConcurrentChanges(t *testing.T) {
	t.Parallel()
	changes := []struct {
		name   string
		change func(db *database)
		want   []string // any of these
	}{
		{"purged", func(db *database) { db.purge(shop, "k") }, []string{""}},
		{"used again", func(db *database) {
			db.purge(shop, "k")
			for _, id := range strings.Fields("a b c d e") {
				db.add("k", id, 0)
			}
		}, []string{"a b c d e"}},
		{"trimmed", func(db *database) {
			db.fill("k", 0, 0)
			db.trim(shop, "k", 5)
		}, []string{"(0) (1) (2) (3) (4) 5", "(2) (3) (4) 5", "(3) (4) 5", "(4) 5"}},
	}
	for _, test := range changes {
		for step := range 6 { // The seventh call removes the key.
			runCase(t, test.name, func(db *database) {
				db.fill("k", ancient, ancient, ancient, ancient)
				db.trim(shop, "k", 2)
				p, calls := db.process().removing(), 0
				p.Remove = func(_ context.Context, key string, log envelope.Log) error {
					if db.read(shop, key).Fence == log.Fence {
						db.Errorf("before call %d: a key with young entries is removed", step)
					}
					return nil
				}
				p.before = func(c call) error {
					if c.key != "k" {
						return nil
					}
					if calls == step {
						test.change(db)
					}
					calls++
					return nil
				}

				p.pass()
				if got := db.ids("k"); !slices.Contains(test.want, got) {
					db.Errorf("before call %d: got %q, want one of %q", step, got, test.want)
				}
				assert.Equal(db, p.health(), "")
			})
		}
	}
}
