package ordertest

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	goleak.VerifyTestMain(m)
}

var (
	// register skips a value that it has already.
	register = domain{name: "register", starts: []int{0}, ops: []int{0, 1, 2}, rivalOps: []int{0, 1}, decide: set}

	// balance rejects an overdraft.
	balance = domain{
		name: "balance", starts: []int{0, 2}, ops: []int{-2, -1, 2}, rivalOps: []int{-1, 3},
		decide: func(state, op int) (int, bool) { return state + op, state+op >= 0 },
	}
)

func everyDomain(s style) []rules { return []rules{{lock, s}, {register, s}, {balance, s}} }

func onLogs() target { return logOn(memory.NewLog[string, int, string, string]()) }

func outboxes() []target {
	bundled := outboxOn("a bundled store", outbox.InMemory[Line](), outbox.Config{})
	return []target{twoWrites, oneWrite, cached, window, startFrom, bundled}
}

func everyTarget() []target {
	return slices.Concat([]target{bareFold, wholeRecord, perRow, onLogs()}, outboxes())
}

var (
	alone  = profile{name: "one writer", faults: 2, duplicate: true}
	rival  = profile{name: "a rival", firstFaults: []fault{loseReply, loseWrite}, rivalInputs: 2}
	resent = profile{name: "a rival with the same inputs", firstFaults: []fault{loseReply, loseWrite}, rivalInputs: 3, resent: true}
	reused = profile{name: "a rival with the same IDs", firstFaults: []fault{loseReply, loseWrite}, rivalInputs: 3, reusesIDs: true}
	mixed  = profile{name: "everything", faults: 3, rivalInputs: 3, resent: true, duplicate: true}
)

// seeded returns p with a number of histories for each domain that suits the run.
func seeded(p profile) profile {
	p.samples = 600
	if testing.Short() {
		p.samples = 100
	}
	return p
}

// on runs check for each target, in parallel.
func on(t *testing.T, targets []target, check func(*testing.T, target)) {
	t.Parallel()
	for _, target := range targets {
		t.Run(target.name, func(t *testing.T) {
			t.Parallel()
			check(t, target)
		})
	}
}

func TestHealthyCallsAreSerial(t *testing.T) {
	on(t, everyTarget(), func(t *testing.T, target target) {
		p := profile{name: "no faults", rivalInputs: 2, resent: true, duplicate: true}
		requireSerial(t, search(target, seeded(p), everyDomain(full)...))
	})
}

func TestOrderAfterALostReply_LeadingInputsKeepTheirAnswers(t *testing.T) {
	on(t, everyTarget(), func(t *testing.T, target target) {
		for _, p := range []profile{lostReply, seeded(alone), seeded(rival)} {
			p.onlyLeading = true
			requireSerial(t, search(target, p, everyDomain(full)...))
		}
	})
}

func TestOrderAfterALostReply_InALog(t *testing.T) {
	t.Parallel()
	for _, p := range []profile{lostReply, seeded(alone), seeded(rival), seeded(resent), seeded(mixed)} {
		requireSerial(t, search(onLogs(), p, slices.Concat(everyDomain(full), everyDomain(terse))...))
	}
}

func TestOrderAfterALostReply_InAnOutboxWithOneWriter(t *testing.T) {
	on(t, append(outboxes(), smallWindow, largeBatches), func(t *testing.T, target target) {
		requireSerial(t, search(target, seeded(alone), everyDomain(full)...))

		swept := lostReply
		swept.sweeps = true
		requireSerial(t, search(target, swept, everyDomain(timed)...))
	})
}

func TestBatchesOfAFerryKeepTheirOrder(t *testing.T) {
	for name, lanes := range map[string]laneCall{"SubmitAll": submitAll, "SubmitInOrder": submitInOrder} {
		t.Run(name, func(t *testing.T) {
			assert.InBubble(t, func(t *testing.T) {
				retried := profile{name: "a bad input", faults: 2, badInput: true, lanes: lanes}
				failed := profile{name: "no retry", faults: 1, noRetry: true, lanes: lanes}

				requireSerial(t, search(onLogs(), seeded(retried), everyDomain(full)...))
				requireSerial(t, search(cached, seeded(retried), everyDomain(full)...))
				requireSerial(t, search(onLogs(), seeded(failed), everyDomain(full)...))
			})
		})
	}
}

func TestOrderAfterALostReply_InAnOutboxBesideRivals(t *testing.T) {
	on(t, outboxes(), func(t *testing.T, target target) {
		for _, p := range []profile{rival, resent} {
			requireSerial(t, search(target, seeded(p), slices.Concat(everyDomain(timed), everyDomain(terse))...))
		}
	})
}

func TestOrderAfterALostReply_ARivalWithTheSameIDsProvesNothing(t *testing.T) {
	on(t, outboxes(), func(t *testing.T, target target) {
		requireSerial(t, search(target, reused, rules{balance, full}))
	})
}

// A log compares only IDs and offsets, so it takes such a rival's entries for those of the caller's list.
func TestAListOnALogIsMisledByARivalWithTheSameIDs(t *testing.T) {
	t.Parallel()
	if found := search(onLogs(), reused, rules{balance, full}); found.count[impossible] == 0 {
		t.Error(found)
	}
}

// The answers are terse, because an input that is rejected again may be told of a later state.
func TestOrderAfterALostReply_APlainFoldFailsInstead(t *testing.T) {
	on(t, []target{bareFold, wholeRecord, perRow}, func(t *testing.T, target target) {
		for _, p := range []profile{lostReply, seeded(alone), seeded(rival)} {
			requireSerial(t, search(target, p, everyDomain(terse)...))
		}
	})
}

func TestOrderAfterALostReply_AnImportEndsAsASerialRun(t *testing.T) {
	retrying, besideARival, twoReaders := anImport, anImport, anImport
	retrying.noRetry = false
	besideARival.rivalInputs = 2
	twoReaders.secondReader = true

	on(t, outboxes(), func(t *testing.T, target target) {
		synctest.Test(t, func(t *testing.T) {
			for _, p := range []profile{anImport, retrying, besideARival, twoReaders} {
				requireSerial(t, search(target, seeded(p), everyDomain(full)...))
			}
		})
	})
}

// A log remembers no rejection, which shows that the oracle notices a resubmission that is decided again.
func TestAnImportIntoALogIsReordered(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		if found := search(onLogs(), seeded(anImport), everyDomain(full)...); found.count[reordered] == 0 {
			t.Error(found)
		}
	})
}

// Where the order is not promised, every answer must still be true.
func TestNoAnswerIsFalse(t *testing.T) {
	on(t, everyTarget(), func(t *testing.T, target target) {
		for _, p := range []profile{resent, mixed} {
			if found := search(target, seeded(p), everyDomain(full)...); found.count[impossible] > 0 {
				t.Error(found)
			}
		}
	})
}

// The counts support "The order of a batch" in docs/dev/verification.md.
func TestEverySmallHistory(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("plays 75,000 histories")
	}

	tests := []struct {
		target    target
		profile   profile
		style     style
		histories int
	}{
		{target: bareFold, profile: alone, style: full, histories: 13740},
		{target: onLogs(), profile: alone, style: full, histories: 13740},
		{target: oneWrite, profile: alone, style: full, histories: 30637},
		{target: oneWrite, profile: resent, style: terse, histories: 16548},
	}
	for _, tt := range tests {
		found := search(tt.target, tt.profile, everyDomain(tt.style)...)
		assert.Equal(t, found.histories(), tt.histories)
		if found.count[reordered]+found.count[impossible] > 0 {
			t.Error(found)
		}
	}
}
