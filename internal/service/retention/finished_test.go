package retention_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
)

func TestAKeyIsRemovedWhenItsLastIDHasExpired(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		ages ages
		want string
	}{
		{"one entry", ages{keepIDs + tick}, ""},
		{"several entries", ages{ancient, ancient, keepIDs + tick}, ""},
		{"one entry that is too young", ages{keepIDs}, "0"},
		{"a last entry that is too young", ages{ancient, keepIDs}, "1"},
		{"a last entry that has not expired", ages{ancient, 0}, "1"},
		{"a young entry before the last", ages{ancient, 0, ancient}, "1 2"},
		{"a young ID before the last", ages{expired, ancient}, "(0) 1"},
	}
	for _, test := range tests {
		runWithEachListing(t, test.name, func(db *database, p *process) {
			db.fill("k", test.ages...)
			p.removing().pass()
			assert.Equal(db, db.ids("k"), test.want)
			assert.Equal(db, p.health(), "")
		})
	}
}

func TestNoKeyIsRemovedWhileIDsAreKept(t *testing.T) {
	t.Parallel()
	runWithEachListing(t, "without IDs", func(db *database, p *process) {
		db.fill("k", ancient)
		p.IDs = 0
		p.removing().pass()
		assert.Equal(db, db.ids("k"), "0")
	})
	runWithEachListing(t, "an unknown kind of ID", func(db *database, p *process) {
		db.add("k", "goferry:later:1", ancient)
		p.removing().pass()
		assert.Equal(db, db.ids("k"), "goferry:later:1")

		p.passAfter(interval) // A later release may know it.
		assert.Equal(db, p.keysOf("read"), "k")
	})
}

func TestAKeyThatAnIDHasKeptIsExaminedAgain(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("k", expired, ancient)
		p := db.process().removing()
		p.pass()
		p.passAfter(interval)
		assert.Equal(db, db.ids("k"), "(0) 1")

		p.passAfter(keepIDs)
		assert.Equal(db, db.ids("k"), "")
	})
}

func TestAStateIsExaminedOncePerVersion(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("open", keepIDs)
		p := db.process().removing()
		p.Version = 1

		p.pass()
		assert.Equal(db, p.keysOf("read"), "")
		p.passAfter(interval)
		assert.Equal(db, p.opsOn("open"), "read, entries, remove")
		p.passAfter(interval)
		assert.Equal(db, p.keysOf("read"), "")

		db.fill("open since 1970", time.Since(time.Unix(0, 0)))
		p.Version = 2
		p.passAfter(interval)
		assert.Equal(db, p.keysOf("remove"), "open open since 1970")
		p.passAfter(interval)
		assert.Equal(db, p.keysOf("read"), "")
	})
}

func TestOldKeysAreExaminedWhenRemovalIsTurnedOn(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("k", ancient)
		p := db.process()
		p.pass()
		assert.Equal(db, db.ids("k"), "0")

		p.removing().passAfter(interval)
		assert.Equal(db, db.ids("k"), "")
	})
}

// A pass that two builds have shared counts only for what both would have removed.
func TestAPassThatChangesItsPolicyMissesNothing(t *testing.T) {
	t.Parallel()
	builds := map[string]func(p *process){
		"longer ages":     func(p *process) { p.Entries, p.IDs = 2*ancient, 2*ancient },
		"another version": func(p *process) { p.Version = 7 },
		"no removal":      func(p *process) { p.Remove = nil },
	}
	for name, change := range builds {
		runCase(t, name, func(db *database) {
			db.fill("open", ancient)
			db.fill("z", 3*ancient, 0)
			first := db.process().removing()
			change(first)
			first.pageSize = 1
			first.on("read", "z", call.hang)
			first.start()()

			second := db.process().removing()
			second.pass()
			assert.Equal(db, second.keysOf("read"), "z")

			second.passAfter(interval)
			assert.Equal(db, second.keysOf("remove"), "open")
		})
	}
}

// No ID names the sender here, because its first delivery is the one that is stuck.
func TestAKeyStaysUntilAllThatWasSentBeforeItExpiredIsDelivered(t *testing.T) {
	t.Parallel()
	const stuck = 10 * time.Hour
	// With a short policy, the sender must also be unable to repeat the last entry.
	for ids, limit := range map[time.Duration]time.Duration{keepIDs: stuck + keepIDs, time.Minute: stuck + skew} {
		runWithEachListing(t, ids.String(), func(db *database, p *process) {
			db.fill("older", limit+tick)
			db.fill("exact", limit)
			db.register(orders, routes...)
			db.send(orders, "o", routes[1], stuck)
			p.Entries, p.IDs = time.Minute, ids

			p.removing(orders).measure()
			assert.Equal(db, db.ids("older"), "")
			assert.Equal(db, db.ids("exact"), "0")

			db.advance(orders, "o", routes[1], 3)
			p.measure()
			assert.Equal(db, db.ids("exact"), "")
		})
	}
}

func TestNoKeyIsExaminedBeforeEverySenderIsMeasuredThreeTimes(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("k", ancient)
		p := db.process().withoutSummaries().removing(orders)
		for range 2 {
			p.passAfter(pause)
			assert.Equal(db, p.opsOn("k"), "read")
		}

		p.passAfter(pause)
		assert.Equal(db, db.ids("k"), "")
	})
}

func TestNoKeyIsRemovedWithoutTheListOfSenders(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("single", ancient)
		db.fill("trimmed", ancient, ancient)
		p := db.process().withoutSummaries().removing()
		p.on("senders", "", fail)

		p.pass()
		assert.Equal(db, p.opsOn("single"), "read")
		assert.Equal(db, db.ids("trimmed"), "1")
		assert.Equal(db, p.health(), skipped(shop, "broken"))

		p.heal()
		p.passAfter(interval)
		assert.Equal(db, p.keysOf("remove"), "single trimmed")
	})
}

func TestRemovalReadsNothingTwice(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name            string
		length, trimmed int
		want            string
	}{
		{"one entry", 1, 0, "read, entries, remove"},
		{"a short log", bundled.ShortLog, 0, "read, entries, secure, expire, remove"},
		{"a trimmed log", 3, 2, "read, entries, ids, expire, remove"},
		{"a long log", bundled.ShortLog + 1, 0, "read, entries, entries, secure, expire, remove"},
	}
	for _, test := range tests {
		runCase(t, test.name, func(db *database) {
			db.fill("k", slices.Repeat(ages{ancient}, test.length)...)
			db.trim(shop, "k", int64(test.trimmed))
			p := db.process().removing()

			p.pass()
			assert.Equal(db, p.opsOn("k"), test.want)
			assert.Equal(db, db.ids("k"), "")
		})
	}
}

// Law KeptIDsKeepTheirKey: a visit does not read the IDs again before it removes a key, so it must remember each one
// that it has kept.
func TestAKeyStaysWhileAnyOfItsIDsMust(t *testing.T) {
	t.Parallel()
	const kept = "goferry:later:1" // An unknown kind of ID is never forgotten.
	for position := range 3 {
		for trimmed := range int64(3) {
			runCase(t, fmt.Sprintf("offset %d with %d trimmed", position, trimmed), func(db *database) {
				ids := []string{"a", "b", "c"}
				ids[position] = kept
				for _, id := range ids {
					db.add("k", id, ancient)
				}
				db.trim(shop, "k", trimmed)
				p := db.process().removing()

				for range 3 {
					p.passAfter(interval)
					assert.Equal(db, p.keysOf("remove"), "")
					assert.Contains(db, db.ids("k"), kept)
				}
			})
		}
	}
}

// If another pass forgets the last ID of a page first, the store changes nothing. The page's other IDs are still there.
func TestAKeyStaysWhileAPageOfItsIDsIsUnexamined(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("k", ancient, ancient, ancient)
		db.trim(shop, "k", 2)
		p := db.process().removing()
		p.once("expire", "k", func() { db.forget("k", 1, 2) })

		p.pass()
		assert.Equal(db, db.ids("k"), "(0) 2")

		p.passAfter(interval)
		assert.Equal(db, db.ids("k"), "")
	})
}

func TestAKeyIsRemovedAlthoughTheReplyToItsTrimIsLost(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("k", ancient, ancient)
		p := db.process().removing()
		p.once("expire", "k", func() { db.forget("k", 0, 1) }) // As an earlier attempt would have.

		p.pass()
		p.passAfter(interval)
		assert.Equal(db, db.ids("k"), "")
		assert.Equal(db, p.health(), "")
	})
}

// The trim of a process that has died can still be committed while another resumes its pass.
func TestAKeyIsRemovedAlthoughAnotherTrimOvertakesItsVisit(t *testing.T) {
	t.Parallel()
	for read := range 2 {
		runCase(t, fmt.Sprint("before read ", read), func(db *database) {
			const length = bundled.ShortLog + 1
			db.fill("k", slices.Repeat(ages{ancient}, length)...)
			p := db.process().removing()

			reads := 0
			p.on("entries", "k", func(call) error {
				if reads == read {
					db.forget("k", 0, length-1)
				}
				reads++
				return nil
			})

			p.pass()
			assert.Equal(db, p.health(), "")
			p.passAfter(interval)
			assert.Equal(db, db.ids("k"), "")
		})
	}
}

func TestATrimOfABusyKeyCausesNoVisitsToIdleKeys(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("open", ancient)
		db.fill("busy", ancient, 0)
		p := db.process().removing()
		p.once("entries", "busy", func() { db.forget("busy", 0, 1) })

		p.pass()
		p.passAfter(interval)
		assert.Equal(db, p.keysOf("read"), "")
	})
}

// forget trims a range of entries of a key of the shop, and forgets their IDs.
func (db *database) forget(key string, from, to int64) {
	rows, err := db.engine(shop).Identities(db.Context(), key, from, to)
	assert.Must(db, err)
	assert.Must(db, assert.Err(db.engine(shop).ExpireLog(db.Context(), key, rows)))
}
