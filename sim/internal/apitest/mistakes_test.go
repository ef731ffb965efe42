package apitest_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim"
)

// isFailing is set in a process whose test is meant to fail.
const isFailing = "GOFERRY_SIM_FAILING"

// Each mistake fails the kit, and the first failure names the function.
func TestMistakesAreNamed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit many times")
	}

	tests := []struct {
		name string
		test func(*testing.T)
		want string
	}{
		{"read takes an error for absence", variant{read: readOrZero}.test, "Read returned [] (pending: false) and no error"},
		{"read does so after checking its context", variant{read: checkThenReadOrZero, project: projectWhole}.test, "Read returned [] (pending: false) and no error"},
		{"read fails for an absent key", variant{read: readExisting}.test, "Read must return the zero record"},
		{"write returns the old revision", variant{write: writeKeepingRevision}.test, "in the record that Write returns"},
		{"write fetches a new revision", variant{write: writeOnLatest}.test, "Write must compare the fence"},
		{"the step appends in place", variant{step: enrolInPlace}.test, "The step must make new slices"},
		{"a window of 20", testAccounts(20), "the step keeps only 20 IDs"},
		{"a window of 50", testAccounts(50), "use a window of at least 60"},
		{"a window of 59", testAccounts(59), "the step keeps only 59 IDs"},
		{"missing filters in place", variant{missing: missingInPlace}.test, "Missing must collect its result in a new slice"},
		{"missing takes an error for a row", variant{missing: missingIfNotFound}.test, "missing returned [] and no error"},
		{"missing returns the rows that are present", variant{missing: missingInverted}.test, "Missing must return every entry"},
		{"put drops its errors", variant{put: putSilently}.test, `put returned no error for the rows ["a" "b" "c"]`},
		{"put stops at its first error", variant{put: putAndBreak}.test, `put returned no error for the rows ["b" "c"]`},
		{"put returns only its first error", variant{put: putAndReturnEarly}.test, "put returned 1 errors for a put of 3 rows"},
		{"put fails for a row that is present", variant{put: putOnlyNew}.test, "Put must return nil for a row that is already there"},
		{"clear reads the record again", variant{clear: clearLatest}.test, "Clear, must compare the fence"},
		{"project loses the error of the view", variant{project: projectLosingError}.test, "the project of w2 was answered"},
		{"project clears after a failed view", variant{project: projectClearingAnyway}.test, "Project, or the put that it calls, reported"},
		{"Read of a log takes an error for absence", logVariant{read: logOrZero}.test, "Read or Entries returned []"},
		{"ReadFor takes an error for absence", logVariant{readFor: logOrZero}.test, "ReadFor or Entries returned []"},
		{"Entries ends silently", logVariant{entry: entryOrEnd}.test, "or Entries returned []"},
		{"a log loses its state", logVariant{readFor: logWithoutState}.test, "Commit must store the state"},
		{"a log keeps only IDs", logVariant{entry: entryWithoutContents}.test, "Commit must store each entry"},
		{"the put of a log drops its errors", logVariant{put: putSilently}.test, "Project, or the put that it calls, reported"},

		{"the outbox is not stored", ledgers{write: saveFirst(0)}.test, "Look for a field that is not exported"},
		{"the outbox is not stored, and is the marker", ledgers{write: saveFirst(0), pending: ledger.hasOutbox}.test, "Look for a field that is not exported"},
		{"only ReadFor returns the outbox", ledgers{read: loadWithoutOutbox, readFor: loadFor}.test, "the record that Read returns lacks"},
		{"write cuts the outbox off at 25", ledgers{write: saveFirst(25)}.test, "never cut them off"},
		{"write cuts the outbox off at 100", ledgers{write: saveFirst(100)}.test, "and 27 more"},
		{"the step keeps the last 25 rows", ledgers{step: postKeepingLast(25)}.test, `the record that Read returns lacks the rows ["a" "b" "c"]`},
		{"the step keeps the last 1,000 rows", ledgers{step: postKeepingLast(1000), refuses: true}.test, "1100 rows were committed"},
		{"the step keeps the first 100 rows", ledgers{step: postKeepingFirst(100)}.test, "is accepted without one when 100 do"},
		{"only 25 rows are yielded", ledgers{of: firstRows(25)}.test, "is accepted without one when 25 do"},
		{"a commit with a row sets no flag", ledgers{step: postWithoutFlag}.test, "A record must be pending after a commit"},
		{"the step forgets the marker", variant{step: enrolWithoutFlag, project: projectWhole}.test, "set the marker in the step"},
		{"missing looks at 100 rows", ledgers{missing: missingAmongFirst(100)}.test, "for a record with 130 rows, missing left out"},
		{"missing is over the limit of a request", ledgers{missing: missingUpTo(100), refuses: true}.test, "missing failed for 1100 rows"},
		{"missing is broad on a store that throttles", ledgers{put: insertFirst(100, errThrottled), refuses: true}.test, "missing must leave out the rows that are there"},
		{"put is over the limit of a request", ledgers{put: insertBatch, refuses: true}.test, "Split them in missing and in put"},
		{"put sends only 25 rows", ledgers{put: insertFirst(25, nil)}.test, "a put of 130 rows returned no error for"},
		{"put sends only 100 rows", ledgers{put: insertFirst(100, nil)}.test, "a put of 130 rows returned no error for"},
		{"put sends only 1,000 rows", ledgers{put: insertFirst(1000, nil), refuses: true}.test, "a put of 1100 rows returned no error for"},
		{"put skips a row between chunks", ledgers{put: insertSkipping}.test, "put must split its rows, send every chunk"},
		{"put slices beyond its last chunk", ledgers{put: insertBeyondEnd}.test, "a put of 130 rows wrote 125"},
		{"put returns the errors of its last chunk", ledgers{put: insertKeepingLastErrors}.test, "5 errors for a put of 130 rows"},
		{"put places errors without the chunk's offset", ledgers{put: insertWithoutOffset}.test, "when its context was cancelled, a put of"},
		{"put does so and ignores its context", ledgers{put: withoutContext(insertWithoutOffset), refuses: true}.test, "while the store refused the row"},
		{"put stops after a chunk that failed", ledgers{put: insertUntilChunkFails}.test, "a put of 130 rows returned no error for"},
		{"put takes a refusal for a row that is there", ledgers{put: insertTakingRefusal, refuses: true}.test, `Only the store's "already exists"`},
		{"put does so only for a single row", ledgers{put: insertSingleTakingRefusal, refuses: true}.test, "a put of 1 rows returned no error"},
		{"put ignores unprocessed rows", ledgers{put: insertResending(0), refuses: true}.test, "lists as unprocessed"},
		{"put ignores them after three retries", ledgers{put: insertResending(3), refuses: true}.test, "lists as unprocessed"},
		{"a projection ignores unprocessed rows", ledgers{put: insertResending(0), refuses: true, atOnce: true}.test, "lists as unprocessed"},
		{"the put of a log ignores a refusal", testRefusingLog(insertTakingRefusal), "lists as unprocessed"},
		{"a filtered scan ends at an empty page", ledgers{keys: scanUntilEmpty}.test, "A page of a filtered scan may be short or empty"},
		{"a listing lags for ever", ledgers{keys: laggingBy(time.Hour)}.test, "a listing may lag by up to 30s"},
		{"a listing goes on where one was ended", ledgers{keys: scanResuming}.test, "an earlier listing had been ended early"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.test(t)
				return
			}

			t.Parallel()
			said, err := failElsewhere(t)
			if err == nil || !strings.Contains(said, test.want) {
				t.Errorf("got %v, want a failure with %q:\n%s", err, test.want, said)
			}
		})
	}
}

// failElsewhere runs the test in another process until its first failure. Its files go to a temporary directory.
func failElsewhere(t *testing.T, flags ...string) (said string, err error) {
	t.Helper()
	binary, err := os.Executable()
	assert.Must(t, err)

	run := "-test.run=^" + strings.ReplaceAll(t.Name(), "/", "$/^") + "$"
	cmd := exec.CommandContext(t.Context(), binary, append(flags, run, "-test.failfast")...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), isFailing+"=yes", "TMPDIR="+cmd.Dir)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// The last lines of the log admit what a pass does not show.
func TestUnreachedErrorsAreListed(t *testing.T) {
	t.Parallel()
	const variable = "GOFERRY_SIM_UNREACHED"
	if os.Getenv(variable) != "" {
		variant{read: readAgain, put: putAgain}.test(t)
		return
	}
	mustReport(t, t.Name(), "", variable+"=yes", `errors inside Read, put +needs Server.Dial`, `state other than IDs +needs ForStep with Codec`)
}

// Without RefuseRow, the limit of a put may be that of a pipeline with RowsChunked.
func TestGapsOfABacklogAreListed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit several times")
	}

	const variable = "GOFERRY_SIM_GAPS"
	tests := map[string]struct {
		store ledgers
		want  string
	}{
		"limit":    {ledgers{put: insertBatch}, `many rows at once +a put of 130 rows failed: .*RowsChunked`},
		"no_field": {ledgers{}, `rows that the store refuses +needs RefuseRow`},
		"no_rows":  {ledgers{step: postRowless(func(int) bool { return true })}, `a backlog of rows +no input with a row`},
		"bypassed": {ledgers{put: insertPastRefusals, refuses: true}, `a row was written although RefuseRow`},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(variable) != "" {
				test.store.test(t)
				return
			}

			t.Parallel()
			mustReport(t, "TestGapsOfABacklogAreListed", name, variable+"=yes", test.want)
		})
	}
}

// The Kit cannot know which state must be stored, so it refers to this check.
func TestForStepFindsStateThatIsNotStored(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) == "" {
		if said, err := failElsewhere(t); err == nil || !strings.Contains(said, "Encode must keep every part") {
			t.Errorf("got %v, want a failure that names Encode:\n%s", err, said)
		}
		return
	}

	type body struct {
		Names []string
		total int
	}
	kit := sim.ForStep(nameID, func(b body, name string) (body, bool, bool) {
		if slices.Contains(b.Names, name) {
			return b, true, false
		}
		return body{append(slices.Clip(b.Names), name), b.total + 1}, true, true
	})
	kit.Input = rapid.SampledFrom([]string{"a", "b"})
	kit.Log = func(b body) []string { return b.Names }
	kit.Codec.Encode = func(b body) ([]byte, error) { return json.Marshal(b) }
	kit.Codec.Decode = func(text []byte) (b body, err error) {
		err = json.Unmarshal(text, &b)
		return b, err
	}
	kit.Test(t)
}

func readOrZero(b *bucket, ctx context.Context, key string) (roster, error) {
	r, _ := readRoster(b, ctx, key)
	return r, nil
}

func checkThenReadOrZero(b *bucket, ctx context.Context, key string) (roster, error) {
	if err := ctx.Err(); err != nil {
		return roster{}, err
	}
	return readOrZero(b, ctx, key)
}

func readExisting(b *bucket, ctx context.Context, key string) (roster, error) {
	if _, err := b.Get(ctx, "records", key); err != nil {
		return roster{}, err
	}
	return readRoster(b, ctx, key)
}

func writeKeepingRevision(b *bucket, ctx context.Context, key string, read, next roster) (roster, error) {
	_, err := writeRoster(b, ctx, key, read, next)
	return next, err
}

func writeOnLatest(b *bucket, ctx context.Context, key string, _, next roster) (roster, error) {
	latest, err := readRoster(b, ctx, key)
	if err != nil {
		return roster{}, err
	}
	return writeRoster(b, ctx, key, latest, next)
}

func enrolInPlace(r roster, name string) (roster, int, bool) {
	next, at, changed := enrol(r, name)
	if changed {
		next.Names = append(r.Names, name)
	}
	return next, at, changed
}

func enrolWithoutFlag(r roster, name string) (roster, int, bool) {
	next, at, changed := enrol(r, name)
	next.Dirty = r.Dirty
	return next, at, changed
}

func missingInPlace(b *bucket, ctx context.Context, key string, r roster) ([]string, error) {
	present, err := readRows(b, ctx, key)
	return slices.DeleteFunc(r.Names, func(name string) bool { return slices.Contains(present, name) }), err
}

func missingIfNotFound(b *bucket, ctx context.Context, key string, r roster) ([]string, error) {
	var absent []string
	for _, name := range r.Names {
		if _, err := b.Get(ctx, "rows/"+key, name); errors.Is(err, errNotFound) {
			absent = append(absent, name)
		}
	}
	return absent, nil
}

func missingInverted(b *bucket, ctx context.Context, key string, _ roster) ([]string, error) {
	return readRows(b, ctx, key)
}

func putSilently(b *bucket, ctx context.Context, key string, names []string) []error {
	putRows(b, ctx, key, names)
	return make([]error, len(names))
}

func putAndBreak(b *bucket, ctx context.Context, key string, names []string) []error {
	errs := make([]error, len(names))
	for i := range names {
		if errs[i] = putRows(b, ctx, key, names[i:i+1])[0]; errs[i] != nil {
			break
		}
	}
	return errs
}

func putAndReturnEarly(b *bucket, ctx context.Context, key string, names []string) []error {
	if err := errors.Join(putRows(b, ctx, key, names)...); err != nil {
		return []error{err}
	}
	return make([]error, len(names))
}

func putOnlyNew(b *bucket, ctx context.Context, key string, names []string) []error {
	errs := make([]error, len(names))
	for i, name := range names {
		errs[i] = b.Create(ctx, "rows/"+key, name, "enrolled")
	}
	return errs
}

func clearLatest(b *bucket, ctx context.Context, key string, _ roster) error {
	latest, err := readRoster(b, ctx, key)
	if err != nil {
		return err
	}
	return clearFlag(b, ctx, key, latest)
}

func projectLosingError(b *bucket, ctx context.Context, key string, r roster) error {
	var err error
	if writeWhole(b, ctx, key, r) == nil {
		err = clearFlag(b, ctx, key, r)
	}
	return partlyWritten(err)
}

func projectClearingAnyway(b *bucket, ctx context.Context, key string, r roster) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return partlyWritten(errors.Join(writeWhole(b, ctx, key, r), clearAlways(b, ctx, key, r)))
}

func logOrZero(log nameLog, _ error) (nameLog, error) { return log, nil }

func logWithoutState(log nameLog, err error) (nameLog, error) {
	log.State = 0
	return log, err
}

func entryOrEnd(at nameEntry, err error) (nameEntry, bool) { return at, err == nil }

func entryWithoutContents(at nameEntry, _ error) (nameEntry, bool) {
	at.Entry = ""
	return at, true
}
