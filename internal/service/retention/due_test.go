package retention_test

import (
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

func TestOnlyKeysWithExpiredDataAreVisited(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("single", ancient)
		db.fill("exact", keepEntries, 0)
		db.fill("due", expired, 0)
		db.fill("operator", ancient, 0)
		db.trim(shop, "operator", 1)
		p := db.process()

		p.pass()
		assert.Equal(db, p.keysOf("read"), "due operator")

		p.passAfter(interval)
		assert.Equal(db, p.keysOf("read"), "exact")

		// The ID of "due" and the last entries are now exactly as old as the policy allows.
		p.passAfter(keepEntries - interval)
		assert.Equal(db, p.keysOf("read"), "")

		p.passAfter(interval)
		assert.Equal(db, p.keysOf("read"), "due exact operator")

		p.passAfter(interval)
		assert.Equal(db, p.keysOf("read"), "")

		p.passAfter(ancient)
		assert.Equal(db, p.keysOf("read"), "exact operator")

		p.passAfter(ancient)
		assert.Equal(db, p.keysOf("read"), "")
	})
}

func TestKeptIDsCauseNoVisits(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("k", ancient, 0)
		db.trim(shop, "k", 1)
		p := db.process()
		p.IDs = 0

		p.pass()
		assert.Equal(db, p.keysOf("read"), "")
	})
}

func TestExpiredIDsBehindOneThatIsKeptAreFound(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.add("k", "goferry:later:1", ancient)
		db.add("k", "mine", 0)
		db.add("k", "last", 0)
		p := db.process()
		p.pass()
		p.passAfter(expired)
		p.passAfter(keepIDs - expired)
		assert.Equal(db, db.ids("k"), "(goferry:later:1) (mine) last")

		p.passAfter(interval)
		assert.Equal(db, db.ids("k"), "(goferry:later:1) last")

		p.passAfter(interval)
		assert.Equal(db, p.keysOf("read"), "")
	})
}

func TestEntriesThatHadExpiredWhenTheyWereStoredAreFound(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		p := db.process()
		p.pass()
		db.fill("copied", ancient, ancient)
		db.fill("copied and trimmed", ancient, ancient)
		db.trim(shop, "copied and trimmed", 1)
		for _, id := range []string{"goferry:later:1", "mine", "last"} {
			db.add("behind a kept ID", id, ancient)
		}
		db.trim(shop, "behind a kept ID", 2)

		p.passAfter(interval)
		assert.Equal(db, db.ids("copied"), "1")
		assert.Equal(db, db.ids("copied and trimmed"), "1")
		assert.Equal(db, db.ids("behind a kept ID"), "(goferry:later:1) last")
	})
}

func TestAVisitWithoutWorkWritesNothing(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("single", ancient)
		db.fill("young", keepEntries, 0)
		db.fill("trimmed", expired, 0)
		p := db.process().withoutSummaries()

		p.pass()
		assert.Equal(db, p.opsOn("single"), "read")
		assert.Equal(db, p.opsOn("young"), "read, entries")
		assert.Equal(db, p.opsOn("trimmed"), "read, entries, secure, expire")

		p.passAfter(interval)
		assert.Equal(db, p.opsOn("trimmed"), "read, entries, ids")
	})
}

func TestAnEntryFromTheFutureIsReportedIfItHoldsUpOthers(t *testing.T) {
	t.Parallel()
	report := skipped("k", "its entry at offset 0 is dated in the future, and holds up the later ones")
	tests := []struct {
		name    string
		entries time.Duration
		ages    ages
		want    string
	}{
		{"beyond Entries", keepEntries, ages{-keepEntries - tick, 0}, report},
		{"within Entries", keepEntries, ages{-keepEntries, 0}, ""},
		{"beyond a minute", time.Second, ages{-time.Minute - tick, 0}, report},
		{"within a minute", time.Second, ages{-time.Minute, 0}, ""},
		{"the only entry", keepEntries, ages{-ancient}, ""},
	}
	for _, test := range tests {
		runCase(t, test.name, func(db *database) {
			db.fill("k", test.ages...)
			p := db.process()
			p.Entries = test.entries
			p.pass()
			assert.Equal(db, p.health(), test.want)
		})
	}
}
