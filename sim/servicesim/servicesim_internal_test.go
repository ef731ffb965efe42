package servicesim

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/goferry/goferry"
)

func TestMain(m *testing.M) {
	replays = 2
	// Every search here must end in a failure.
	must(0, errors.Join(flag.Set("rapid.checks", "5000"), flag.Set("rapid.nofailfile", "true"), flag.Set("rapid.shrinktime", "1ms")))
	goleak.VerifyTestMain(m)
}

// reports keeps the failures of a test that is meant to fail.
type reports struct {
	*testing.T
	text string
}

func (r *reports) Errorf(format string, args ...any) { r.text += fmt.Sprintf(format, args...) + "\n" }
func (r *reports) Failed() bool                      { return r.text != "" }
func (r *reports) FailNow()                          { runtime.Goexit() }

func reportOf(t *testing.T, kits ...Service) string {
	t.Setenv("TMPDIR", t.TempDir()) // For the picture. It rules out t.Parallel.
	r := &reports{T: t}
	var wg sync.WaitGroup
	wg.Go(func() { check(t, r, kits) })
	wg.Wait()
	return r.text
}

func wantText(t *testing.T, got string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("want %s in:\n%s", pattern, got)
		}
	}
}

var small, errFull = rapid.IntRange(1, 3), goferry.Rejection("full")

func echo[S, C any](_ S, command C) ([]C, error) { return []C{command}, nil }

func sum(total, n int) int { return total + n }

func evolving[S any](evolve func(S, int) S) *Kit[S, int, int] {
	return For(goferry.Define("s", echo[S, int], evolve), small)
}

// lending has the key a lend to b, which refuses anything but 1 with the given error.
func lending(refusal error, compensate bool) Service {
	d := goferry.Define("s", func(_, n int) ([]int, error) {
		if n < -1 {
			return nil, refusal
		}
		return []int{n}, nil
	}, sum)
	d.Messages = func(_ string, n int) []goferry.Message[int, int] {
		if n < 0 {
			return nil
		}
		return []goferry.Message[int, int]{{To: "b", Command: -n, IfRejected: map[bool][]int{true: {-n}}[compensate]}}
	}
	k := For(d, small)
	k.Keys, k.Invariant = []string{"a"}, func(o Outcome) error {
		if states := k.States(o); states["a"]+states["b"] != 0 {
			return fmt.Errorf("unbalanced: %v", states)
		}
		return nil
	}
	return k
}

func counting() Service {
	k := evolving(sum)
	k.View = func() (func(context.Context, goferry.Entry[int]) error, func() any) {
		var mu sync.Mutex
		counts := map[string]int{}
		return func(_ context.Context, e goferry.Entry[int]) error {
			mu.Lock()
			defer mu.Unlock()
			counts[e.Key]++
			return nil
		}, func() any { return counts }
	}
	return k
}

type hidden struct {
	Used bool `json:"-"`
}

func once(h hidden, n int) ([]int, error) {
	if h.Used {
		return nil, errFull
	}
	return []int{n}, nil
}

// L120.
func TestMistakesAreNamed(t *testing.T) {
	inAny := func(s [1]any, n int) [1]any { total, _ := s[0].(int); return [1]any{total + n} }
	for name, test := range map[string]struct {
		kits []Service
		law  law
	}{
		"clock":            {[]Service{evolving(func(_, _ int) int { return time.Now().Year() })}, timeless},
		"map order":        {[]Service{evolving(func(m, n int) int { return slices.Collect(maps.Keys(map[int]bool{m: true, n: true}))[0] })}, deterministic},
		"number in an any": {[]Service{evolving(inAny)}, storable},
		"unstored field":   {[]Service{For(goferry.Define("s", once, func(hidden, int) hidden { return hidden{true} }), small)}, storable},
		"panic":            {[]Service{evolving(func(m map[int]int, n int) map[int]int { m[n]++; return m })}, answered},
		"counting view":    {[]Service{counting()}, idempotent},
		"no compensation":  {[]Service{lending(errFull, false)}, compensated},
		"plain error":      {[]Service{lending(errors.New("full"), true)}, idle},
		"same Version":     {[]Service{evolving(sum), evolving(func(total, n int) int { return total - n })}, folded},
	} {
		t.Run(name, func(t *testing.T) {
			wantText(t, reportOf(t, test.kits...), `law "`+test.law.name+`" broken`, regexp.QuoteMeta(test.law.fix), `submit s/. r1`)
		})
	}
}

func TestAFailureShrinksAndIsDrawn(t *testing.T) {
	if testing.Short() {
		t.Skip("shrinks")
	}
	must(0, flag.Set("rapid.shrinktime", "5m"))
	defer flag.Set("rapid.shrinktime", "1ms")
	got := reportOf(t, lending(errFull, false))
	wantText(t, got, `(?m)^3 .* commit s/b #0 from a -2 -> full .*\nPicture: `, `-rapid.seed=\d+`, "recurred in 2 of 2")
	_, path, _ := strings.Cut(got, "Picture: ")
	wantText(t, string(must(os.ReadFile(strings.Fields(path)[0]))), "Law broken: the invariant holds", "submit s/a r1 2")
}

// L120.
func TestRecordedLogs(t *testing.T) {
	t.Parallel()
	type (
		paid    struct{ Cents int }
		renamed struct{ Amount int }
	)
	times := func(version, factor int, migrate func(int, []byte) (int, error)) Service {
		d := goferry.Define("s", echo[int, paid], func(total int, e paid) int { return total + factor*e.Cents })
		d.Version, d.Migrate = version, migrate
		return For(d, rapid.Just(paid{1}))
	}
	dir := t.TempDir()
	for _, test := range []struct {
		kit    Service
		record bool
		want   string
	}{
		{times(0, 1, nil), false, "run this test with -servicesim.record"},
		{times(0, 1, nil), true, "<nil>"},
		{times(0, 1, nil), false, "<nil>"},
		{For(goferry.Define("s", echo[int, renamed], func(int, renamed) int { return 0 }), rapid.Just(renamed{})), false, readable.name + `(?s).*"Cents".*was probably renamed`},
		{times(0, 2, nil), false, folded.name + "(?s).*raise Definition.Version"},
		{times(0, 2, nil), true, folded.name},
		{times(1, 2, nil), false, "run this test with -servicesim.record"},
		{times(1, 2, nil), true, "<nil>"},
		{times(1, 2, func(int, []byte) (int, error) { return 0, nil }), false, migrated.name},
		{times(1, 2, func(_ int, old []byte) (int, error) { return 2 * *parse[int](old), nil }), false, "<nil>"},
		{times(1, 3, nil), false, `s\.v1\.jsonl: .*` + folded.name},
	} {
		wantText(t, fmt.Sprint(checkRecorded(t, dir, []Service{test.kit}, test.record)), test.want)
	}
}
