// Package servicesim property-tests goferry definitions, in virtual time and without a database.
//
// [Check] runs random commands through two processes, with throttling, lost replies, late writes,
// hanging calls, crashes, retries, trims, version changes, long pauses, outages and clocks that go back.
// A failure names the broken invariant ("law") and the likely mistake, and prints a shrunk history. [CheckRecorded]
// tests that a definition still reads what its earlier builds have stored.
//
// # Usual mistakes
//
//   - "evolve is deterministic" or "evolve does not depend on the time" breaks if evolve uses the order of
//     a map, a random value or time.Now.
//   - "JSON preserves the state" breaks for a number in an any, or a field tagged json:"-".
//   - "a healthy service answers" breaks after a panic, which is reported with its file and line, and for
//     a state that JSON cannot store, such as a rate of 1/0.
//   - "background work ends" breaks if decide refuses a message with a plain error instead of a Rejection.
//   - "work does not loop" breaks if messages form a cycle, or a timer keeps setting another in the past.
//   - "a state is the result of its events" breaks if Version was not raised, and "Migrate agrees with a
//     rebuild" if Migrate is wrong.
//   - "a view equals its log" breaks if a duplicate is counted again, or overwrites a newer value.
//   - "a view tells entries apart" breaks if the view deduplicates by ID or Time instead of UID.
//   - "a view has the expected contents" breaks if an event or an entry is omitted. It needs
//     [Kit].WantView.
//
// # What a pass does not show
//
//   - A wrong business rule, such as a quota that never resets, unless [Kit].Invariant states the rule.
//   - What the generator misses. With -v the test logs what the histories have reached, and a zero where
//     you expect activity points to such a gap.
//   - The deletion of keys, unless you set [Kit].Delete.
//   - Retention and long timers under faults, which last less than a virtual minute at a time. Shorten
//     both in the test.
//   - A TxView, which needs a database.
//   - An event that no recording of [CheckRecorded] contains.
package servicesim

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var replays = 20

// Check runs random histories of the kits, and fails t with a shrunk one that breaks a law. It must
// not be called from a synctest bubble. It logs what the histories have reached, and fails if a service
// with a generator never accepted a command.
//
// Pass one kit for each service that a route names, as examples/service/orders does. An invariant can read all of
// them. To test a rolling upgrade and a rollback, pass several builds of a service, which may have
// different state types or rules.
//
// Kits with the same name are builds of one service, oldest first. Each process runs any of them, and
// the last must finish the work; logs are trimmed only if it has Migrate. A service with one kit gets
// a second build that differs only in its Version. If a build lacks a route of the one before it, the builds
// are instead deployed and rolled back one step at a time, with the waits and the DropView of that cleanup.
// Otherwise pass only builds that may run together, such as two successive steps of a route's renaming.
//
// The flags of rapid set the number of histories and replay a failure. A replay repeats the commands,
// faults, latencies and jitter, but not the order of goroutines that wake at the same instant. It is
// therefore tried up to 20 times, and a failure says how often it recurred.
func Check(t *testing.T, kits ...Service) {
	t.Helper()
	check(t, t, kits)
}

func check(t *testing.T, tb rapid.TB, kits []Service) {
	tb.Helper()
	w := worldOf(kits)
	trials := rapid.Map(scenariosOf(w), func(s scenario) trial { return trial{scenario: s, world: func() world { return w }} })

	reached := checkTrials(t, tb, trials)
	for _, k := range kits {
		if k.requests() != nil && reached[[2]string{k.name(), "accepted"}] == 0 {
			tb.Errorf("servicesim: %q never accepted a command, so little was tested.\nTo fix: Generate commands that decide accepts, starting from the zero state.", k.name())
			break
		}
	}
}

// trial is a scenario, and the world in which it is played.
type trial struct {
	scenario
	world func() world // It is called for each history.
	label string       // It tells worlds apart.
}

// checkTrials fails tb with a shrunk trial that breaks a law, or returns what the trials have reached.
func checkTrials(t *testing.T, tb rapid.TB, trials *rapid.Generator[trial]) tally {
	tb.Helper()
	reached := tally{}
	var current trial
	var shortest *run
	defer func() { // Rapid runs the smallest scenario last, and then ends the test.
		if tb.Helper(); shortest != nil {
			recurred := 0
			for range replays {
				if failureOf(t, current, 1, true, tally{}) != nil {
					recurred++
				}
			}
			tb.Errorf("%s\nIt recurred in %d of %d replays.", shortest.explain(tb.Name()), recurred, replays)
		}
	}()
	replaying := flag.Lookup("rapid.failfile").Value.String() != "" || flag.Lookup("rapid.seed").Value.String() != "0"
	// Rapid stops shrinking at a result that it cannot repeat, so each scenario keeps its first.
	results := map[string]*run{}
	rapid.Check(tb, func(rt *rapid.T) {
		drawn := trials.Draw(rt, "scenario")
		key := fmt.Sprint(drawn.label, drawn.scenario)
		failed, known := results[key]
		if !known && replaying && len(results) == 0 {
			failed = failureOf(t, drawn, replays, true, reached)
		} else if !known {
			failed = failureOf(t, drawn, 1, shortest != nil, reached)
		}
		results[key] = failed
		if failed != nil || shortest == nil {
			current = drawn
		}
		if failed != nil {
			shortest = failed
			rt.Log(drawn.label)
			rt.FailNow()
		}
	})
	tb.Logf("servicesim: %d histories reached:%s", len(results), reached.text(current.world().services))
	return reached
}

// failureOf returns a run of s that breaks a law, or nil. It adds its runs to reached.
func failureOf(t *testing.T, s trial, tries int, thorough bool, reached tally) *run {
	for range tries {
		r := play(t, s.world(), s.scenario, thorough)
		for what, n := range r.reached {
			reached[what] += n
		}
		if r.broken != nil {
			return r
		}
	}
	return nil
}

// worldOf returns the world in which each service has at least two builds.
func worldOf(kits []Service) world {
	services := group(kits)
	for i, builds := range services {
		if len(builds) == 1 {
			services[i] = append(builds, builds[0].nextVersion())
		}
	}
	return world{services: services, stepwise: slices.ContainsFunc(services, removesARoute)}
}

// group returns the builds of each service.
func group(kits []Service) (services [][]Service) {
	for _, k := range kits {
		if i := slices.IndexFunc(services, func(builds []Service) bool { return builds[0].name() == k.name() }); i >= 0 {
			services[i] = append(services[i], k)
		} else {
			services = append(services, []Service{k})
		}
	}
	return services
}

var recording = flag.Bool("servicesim.record", false, "record the logs of each definition's current version for CheckRecorded")

// CheckRecorded checks one kit for each service against the logs in dir, which has a file
// NAME.vVERSION.jsonl for each version. Every event must still decode, a state of the current version
// must be what evolve makes of its events, and so must what Migrate makes of an earlier one.
//
// The flag -servicesim.record writes the files of the current versions, from 100 generated commands.
// It writes nothing if the check fails, and never changes the files of other versions. Without the flag,
// CheckRecorded fails if the current version has no file.
func CheckRecorded(t *testing.T, dir string, kits ...Service) {
	t.Helper()
	if err := checkRecorded(t, dir, kits, *recording); err != nil {
		t.Fatal(err)
	}
}

func checkRecorded(t *testing.T, dir string, kits []Service, record bool) (err error) {
	fileOf := func(k Service) string { return filepath.Join(dir, fmt.Sprintf("%s.v%d.jsonl", k.name(), k.version())) }
	for _, k := range kits {
		paths, _ := filepath.Glob(filepath.Join(dir, k.name()+".v[0-9]*.jsonl")) // A bad pattern matches nothing.
		for _, path := range paths {
			if err := checkFile(t, k, path); err != nil {
				return fmt.Errorf("%s: %w", path, err)
			}
		}
		if !record && !slices.Contains(paths, fileOf(k)) {
			return fmt.Errorf("servicesim: %s is missing: run this test with -servicesim.record, and commit the file", fileOf(k))
		}
	}
	if !record {
		return nil
	}
	var s scenario
	for _, request := range rapid.SliceOfN(requestsOf(kits), 100, 100).Example(1) {
		s.steps = append(s.steps, step{action: submit, request: request, pause: 100 * time.Millisecond})
	}
	r := play(t, world{services: group(kits)}, s, true)
	if r.broken != nil {
		return errors.New(r.explain(t.Name()))
	}
	for _, k := range kits {
		var lines []byte
		for _, rec := range slices.Concat(r.logs(k.name())...) {
			lines = fmt.Appendln(lines, encode(rec))
		}
		err = cmp.Or(err, os.MkdirAll(dir, 0o750), os.WriteFile(fileOf(k), lines, 0o600))
	}
	return err
}

func checkFile(t *testing.T, k Service, path string) error {
	lines, err := os.ReadFile(path)
	r := &run{thorough: true, tape: map[address][]record{}}
	for line := range bytes.Lines(lines) {
		var rec record
		if err := json.Unmarshal(line, &rec); err != nil || rec.Entry == nil {
			return errors.Join(errors.New("servicesim: a line is not a recorded entry"), err)
		}
		a := address{k.name(), rec.Key}
		r.tape[a] = append(r.tape[a], rec)
	}
	if inBubble(t, time.Time{}, func() { k.checkStates(r, true) }); r.broken != nil {
		return r.broken
	}
	return err
}
