package servicetest

import (
	"math"
	"strconv"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

func init() {
	cases["a version without Migrate"] = missingMigrate
	cases["roll back to a version that the key has skipped"] = rollBackPastIdleVersion
}

// versioned returns a counter whose state is ten times that of the version before.
func versioned(version int) goferry.Definition[int, add, add] {
	unit := func(version int) int { return int(math.Pow10(version)) }
	d := goferry.Define("counter",
		func(_ int, c add) ([]add, error) { return []add{c}, nil },
		func(sum int, e add) int { return sum + e.N*unit(version) })
	d.Version = version
	d.Migrate = func(from int, state []byte) (int, error) {
		sum, err := strconv.Atoi(string(state))
		return sum * unit(version-from), err
	}
	return d
}

// trimmedKey leaves the key "a" with a sum of 3 in version 0, and without its first entry.
func trimmedKey(s scene) {
	service := open(s, versioned(0))
	s.submit(service, "a", "1", add{N: 1}, nil)
	s.submit(service, "a", "2", add{N: 2}, nil)
	_, err := service.Trim(s.Context(), "a", goferry.End)
	assert.Must(s, err)
}

// Law SafeVersions: Health reports a key that needs a Migrate: with retention from Open on, and otherwise
// once it is used.
func missingMigrate(s scene) {
	trimmedKey(s)
	ctx, d := s.Context(), versioned(1)
	d.Migrate = nil
	plain := open(s, d)
	assert.Must(s, plain.Health(ctx, time.Hour))
	s.submit(plain, "a", "3", add{N: 1}, goferry.ErrVersion)
	d.Retention.Entries = time.Hour
	retaining := open(s, d)
	for _, service := range []*counters{plain, retaining} {
		assert.MustErrorIs(s, service.Health(ctx, time.Hour), goferry.ErrVersion)
	}
	s.submit(open(s, versioned(1)), "a", "3", add{N: 1}, nil)
	for _, service := range []*counters{plain, retaining, open(s, d)} {
		assert.Must(s, service.Health(ctx, time.Hour))
	}
}

// Law SafeVersions.
func rollBackPastIdleVersion(s scene) {
	trimmedKey(s)
	middle, newest := open(s, versioned(1)), open(s, versioned(2))
	s.submit(newest, "a", "3", add{N: 4}, nil)
	s.wantSum(middle, "a", 70)
	s.submit(middle, "a", "4", add{N: 1}, nil)
	s.wantSum(newest, "a", 800)
}
