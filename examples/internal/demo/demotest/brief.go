package demotest

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/internal/assert"
)

// Brief checks the report of -brief: its order, its length, and its counts against what the clients were told.
// Without lanes, each entry must cost callsPerEntry calls of the store.
func Brief(t *testing.T, broken string, build Build, callsPerEntry int) {
	t.Run("report", func(t *testing.T) { briefReport(t, broken, build, callsPerEntry) })
	t.Run("counts", func(t *testing.T) { briefCounts(t, broken, build) })
	t.Run("no outage and no trial", func(t *testing.T) { briefOmissions(t, broken, build) })
	t.Run("failed check", func(t *testing.T) { briefFailure(t, broken, build) })
}

func briefReport(t *testing.T, broken string, build Build, callsPerEntry int) {
	const entries = 300
	var trialKeys []int
	watched := func(ctx context.Context, o demo.Options) (demo.Parts, error) {
		parts, err := build(ctx, o)
		trial := parts.Trial
		parts.Trial = func(ctx context.Context, o demo.Options, countCall func()) (demo.Trial, error) {
			trialKeys = append(trialKeys, o.Keys)
			return trial(ctx, o, countCall)
		}
		return parts, err
	}

	code, stdout, stderr := run(t, broken, watched, "", "-brief", "-entries", strconv.Itoa(entries), "-clients", "32", "-keys", "4")
	assert.Equal(t, code, 0)
	assert.Equal(t, stderr, "")

	wantMatches(t, stdout, `\A32 clients .*\nThe store is memory, .*\(-seed 1\)\.\n\n`+
		`Outage: .* `+broken+` was down\..*\n`+
		`Recovery: .* 4 accounts behind\..*\n`+
		`Check: +4 accounts hold 300 entries, .*\n +None was lost .*\n`+
		`Batching: .* 300 entries .*\n +one at a time .*\n +in batches .*\n\n`+
		`(.*\.go\b.*\n){1,2}\z`)

	assert.EqualSlices(t, trialKeys, []int{1, 1})
	with, without := figure(t, stdout, "in batches"), figure(t, stdout, "one at a time")
	assert.Equal(t, without, entries*callsPerEntry)
	if with == 0 || with > without/4 {
		t.Errorf("got %d calls in batches, want some, and at most a quarter of %d", with, without)
	}
}

func briefCounts(t *testing.T, broken string, build Build) {
	const entries, clients = 2000, 8
	var seen answers
	var atBreak, atHeal atomic.Int64
	watched := func(ctx context.Context, o demo.Options) (demo.Parts, error) {
		parts, err := seen.watch(build)(ctx, o)
		breakView, healView := parts.Break, parts.Heal
		parts.Break = func() { breakView(); atBreak.Store(seen.entries()) }
		parts.Heal = func() { atHeal.Store(seen.entries()); healView() }
		return parts, err
	}

	code, stdout, _ := run(t, broken, watched, "", "-brief", "-entries", strconv.Itoa(entries), "-clients", strconv.Itoa(clients))
	assert.Equal(t, code, 0)
	assert.Equal(t, figure(t, stdout, "None was lost"), int(seen.all.Load())-entries)

	// At each end of the outage, every client may have an answer that only one of the two counts includes.
	got, want := figure(t, stdout, "Outage: .* saved"), int(atHeal.Load()-atBreak.Load())
	if got == 0 || got < want-2*clients || got > want+2*clients {
		t.Errorf("got %d entries that were saved during the outage, want about %d", got, want)
	}
}

// entries returns how many entries have had an answer.
func (a *answers) entries() (n int64) {
	for range a.answered.Range {
		n++
	}
	return n
}

func briefOmissions(t *testing.T, broken string, build Build) {
	code, stdout, _ := run(t, broken, build, `{"id":"1","account":"a","cents":5}`, "-brief", "-input", "-", "-outage", "0")
	assert.Equal(t, code, 0)

	wantMatches(t, stdout, `^Check: `)
	for _, label := range []string{"Outage:", "Recovery:", "Batching:"} {
		if strings.Contains(stdout, label) {
			t.Errorf("got %q, which was not measured, in:\n%s", label, stdout)
		}
	}
}

func briefFailure(t *testing.T, broken string, build Build) {
	wrong := func(ctx context.Context, o demo.Options) (demo.Parts, error) {
		parts, err := build(ctx, o)
		check := parts.Check
		parts.Check = func(ctx context.Context, account string, now ledger.Statement, told *ledger.Audit) error {
			now.Cents++
			return check(ctx, account, now, told)
		}
		return parts, err
	}

	code, stdout, stderr := run(t, broken, wrong, "", "-brief", "-entries", "100")
	assert.Equal(t, code, 1)
	assert.Equal(t, strings.Contains(stdout, "Check:"), false)
	wantMatches(t, stderr, `^FAILED: account `)
}
