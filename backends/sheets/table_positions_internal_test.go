package sheets

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// The places of keys follow tasks as the rows of the sheet do.
func TestPlacesFollowTasks(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		universe := []string{"a", "b", "c", "d", "e", "f"}
		read := rapid.SliceOfNDistinct(rapid.SampledFrom(universe), 0, 5, rapid.ID).Draw(rt, "keys")
		sheet := append([]string{""}, read...) // The header has no key.
		p := &places{rows: map[string]int{}, keys: slices.Clone(sheet)}
		for i, key := range read {
			p.rows[key] = i + 2
		}
		for range rapid.IntRange(1, 12).Draw(rt, "commits") {
			var tasks []queueRow
			for range rapid.IntRange(1, 3).Draw(rt, "tasks") {
				key := rapid.SampledFrom(universe).Draw(rt, "key")
				at := slices.Index(sheet, key)
				op := rapid.SampledFrom([]Operation{OpUpdate, OpDelete}).Draw(rt, "operation")
				switch {
				case at < 0:
					op = OpInsert
					sheet = append(sheet, key)
				case op == OpDelete:
					sheet = slices.Delete(sheet, at, at+1)
				}
				tasks = append(tasks, queueRow{task: Task{Operation: op, KeyValue: key}})
			}
			if p = p.after(tasks); p.last() != len(sheet) {
				rt.Fatalf("last row: got %d, want %d", p.last(), len(sheet))
			}
			for _, key := range universe {
				if got, want := p.at(key), slices.Index(sheet, key)+1; got != want {
					rt.Fatalf("row of %s: got %d, want %d in %q", key, got, want, sheet)
				}
			}
			for i := range len(sheet) + 1 {
				if got, want := p.key(i+1), append(slices.Clone(sheet), "")[i]; got != want {
					rt.Fatalf("key of row %d: got %q, want %q in %q", i+1, got, want, sheet)
				}
			}
		}
		known := sheet[1:]
		impossible := queueRow{task: Task{Operation: OpDelete, KeyValue: "none"}}
		if len(known) > 0 {
			impossible.task = Task{Operation: OpInsert, KeyValue: known[0]}
		}
		if after := p.after([]queueRow{impossible}); after.rows != nil {
			rt.Fatal("a task that does not fit the sheet is followed")
		}
	})
}

// After many tasks the column is read again, so that the keys which people typed are found, and the
// memory of what has changed stays small.
func TestPlacesWearOut(t *testing.T) {
	t.Parallel()
	p := &places{rows: map[string]int{"a": 2}, keys: []string{"", "a"}}
	task := queueRow{task: Task{Operation: OpUpdate, KeyValue: "a"}}
	for n := 1; n <= 1001; n++ {
		p = p.after([]queueRow{task})
		if worn := p.rows == nil; worn != (n == 1001) {
			t.Fatalf("after %d tasks: worn %v", n, worn)
		}
	}
}

// Several states share what is known of a sheet, so that what follows from it must not change it.
func TestPlacesAreShared(t *testing.T) {
	t.Parallel()
	task := func(op Operation, key string) queueRow { return queueRow{task: Task{Operation: op, KeyValue: key}} }
	p := (&places{rows: map[string]int{"a": 2, "b": 3}, keys: []string{"", "a", "b"}}).after([]queueRow{task(OpInsert, "c"), task(OpInsert, "d"), task(OpInsert, "e")})
	first := p.after([]queueRow{task(OpDelete, "a"), task(OpInsert, "x")})
	second := p.after([]queueRow{task(OpDelete, "b"), task(OpInsert, "y")})
	for name, tt := range map[string]struct {
		p    *places
		want string
	}{"before": {p, "abcde"}, "one way": {first, "bcdex"}, "another way": {second, "acdey"}} {
		got := ""
		for at := 2; at <= tt.p.last(); at++ {
			got += tt.p.key(at)
		}
		for i, key := range strings.Split(tt.want, "") {
			if tt.p.at(key) != i+2 {
				t.Errorf("%s: %s is in row %d, want %d", name, key, tt.p.at(key), i+2)
			}
		}
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
}

// Rows that are near each other are read as one range.
func TestRuns(t *testing.T) {
	t.Parallel()
	for want, rows := range map[string][]int{"[]": nil, "[[2 2]]": {2}, "[[2 10]]": {2, 10}, "[[2 2] [11 11]]": {2, 11}, "[[2 4] [20 21]]": {2, 3, 4, 20, 21}} {
		if got := fmt.Sprint(runs(rows)); got != want {
			t.Errorf("%v: got %s, want %s", rows, got, want)
		}
	}
}
