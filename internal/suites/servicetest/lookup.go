package servicetest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

func init() {
	cases["lookup"] = lookup
	cases["key pages"] = keyPages
	cases["key pages of many keys"] = manyKeyPages
}

func positiveSums() goferry.Definition[int, int, int] {
	decide := func(_, n int) ([]int, error) {
		if n < 0 {
			return nil, errNegative
		}

		return []int{n}, nil
	}

	return goferry.Define("sums", decide, func(sum, n int) int { return sum + n })
}

// lookup checks law Lookup.
func lookup(s scene) {
	ctx := s.Context()
	sums, other := open(s, positiveSums()), open(s, positiveSums())

	check := func(key, id string, want goferry.Entry[int], wantErr error) {
		s.Helper()

		got, found, err := other.Lookup(ctx, key, id)
		assert.MustErrorIs(s, err, wantErr)
		assert.DeepEqual(s, got, want)
		assert.DeepEqual(s, found, want.ID != "")
	}

	var none goferry.Entry[int]
	check("k", "accepted", none, nil)

	accepted, err := sums.Submit(ctx, "k", "accepted", 5)
	assert.Must(s, err)
	rejected, err := sums.Submit(ctx, "k", "rejected", -1)
	assert.MustErrorIs(s, err, errNegative)

	mismatch, err := sums.Submit(ctx, "k", "accepted", 6)
	assert.MustErrorIs(s, err, goferry.ErrMismatch)
	assert.DeepEqual(s, mismatch, goferry.Result[int]{})

	check("k", "accepted", accepted.Entry, nil)
	check("k", "rejected", rejected.Entry, nil)
	check("k", "unknown", none, nil)
	check("other", "accepted", none, nil)
	check("k", "", none, goferry.ErrInvalid)
	check("k", "\x00", none, goferry.ErrInvalid)
	check("", "accepted", none, goferry.ErrInvalid)

	_, next, err := sums.State(ctx, "k")
	assert.Must(s, err)
	assert.DeepEqual(s, next, 2)

	s.settle(sums)
	_, err = sums.Trim(ctx, "k", 1)
	assert.Must(s, err)
	check("k", "accepted", none, goferry.ErrTrimmed)
	check("k", "rejected", rejected.Entry, nil)
	check("k", "unknown", none, nil)

	assert.Must(s, sums.Delete(ctx, "k"))
	check("k", "rejected", none, goferry.ErrTrimmed)
}

// keyPages checks law PagesOfKeys, with characters that are special in a pattern or that some store escapes.
func keyPages(s scene) {
	ctx := s.Context()
	sums := open(s, positiveSums())

	live := []string{"a", "a b", "a!", "a%", "a%2F", "a+b", "a-b", "a/", "a/b", "a/log/head", "a_", "ab", "a\x01", "aé", "a\U0010FFFF", "A", "b", "é", "%"}
	deleted := []string{"a.", "a0", "a1", "a2", "c"}
	create(s, sums, slices.Concat(live, deleted))

	for _, key := range deleted {
		assert.Must(s, sums.Delete(ctx, key))
	}

	for _, prefix := range slices.Concat(live, []string{"", "a%2", "c", "z"}) {
		want := slices.DeleteFunc(slices.Clone(live), func(key string) bool { return !strings.HasPrefix(key, prefix) })

		for _, limit := range []int{1, 3, 100} {
			assert.DeepEqual(s, slices.Sorted(slices.Values(allPages(s, sums, prefix, limit))), slices.Sorted(slices.Values(want)))
		}
	}

	// The last key of a page may be gone by the next.
	order := allPages(s, sums, "", 100)
	assert.Must(s, sums.Delete(ctx, order[3]))
	rest, err := sums.ListKeys(ctx, "", order[3], 100)
	assert.Must(s, err)
	assert.DeepEqual(s, rest, order[4:])

	for _, bad := range []struct {
		prefix, after string
		limit         int
	}{{"", "", 0}, {"\x00", "", 1}, {"\xc3", "", 1}, {"", "\xff", 1}, {"a", "b", 1}} {
		_, err := sums.ListKeys(ctx, bad.prefix, bad.after, bad.limit)
		assert.MustErrorIs(s, err, goferry.ErrInvalid)
	}
}

// manyKeyPages has more keys with one prefix than an engine lists at once.
func manyKeyPages(s scene) {
	sums := open(s, positiveSums())

	keys := make([]string, 1100)
	for i := range keys {
		keys[i] = fmt.Sprintf("m%04d", i)
	}

	create(s, sums, append([]string{"a", "z"}, keys...))
	assert.DeepEqual(s, allPages(s, sums, "m", 1050), keys)
}

func create(s scene, sums *goferry.Service[int, int, int], keys []string) {
	s.Helper()

	requests := make([]goferry.Request[int], len(keys))
	for i, key := range keys {
		requests[i] = goferry.Request[int]{Key: key, ID: "1", Command: 1}
	}

	_, errs := sums.SubmitAll(s.Context(), requests)
	for _, err := range errs {
		assert.Must(s, err)
	}

	s.settle(sums)
}

func allPages(s scene, sums *goferry.Service[int, int, int], prefix string, limit int) (keys []string) {
	s.Helper()

	for after := ""; ; after = keys[len(keys)-1] {
		page, err := sums.ListKeys(s.Context(), prefix, after, limit)
		assert.Must(s, err)

		repeats := len(page) > 0 && slices.Contains(keys, page[0])
		if len(page) > limit || repeats {
			s.Fatalf("got the page %q after %q, with the limit %d", page, keys, limit)
		}

		keys = append(keys, page...)
		if len(page) < limit {
			return keys
		}
	}
}
