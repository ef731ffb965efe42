package servicetest

import (
	"context"
	_ "embed"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

//go:embed testdata/c356395/finished.txt
var finishedC356395 string

// ResumeC356395 finishes the work that release 0.6 left in db, and checks that each part of it
// was done once. The file testdata/c356395/finished.txt lists the parts and the result.
func ResumeC356395(t *testing.T, db goferry.DB) {
	s := scene{T: t, db: db}
	stock, sender, visits := open(s, sums("stock")), open(s, orders()), open(s, sums("visits"))
	retry := func(key string, want error) int64 {
		result, err := visits.Submit(s.Context(), key, "0", 1)
		assert.MustErrorIs(s, err, want)
		return result.Offset
	}
	assert.DeepEqual(s, []int64{retry("forgotten", nil), retry("unvisited", nil)}, []int64{3, 0})
	retry("trimmed", goferry.ErrTrimmed)

	d := sums("visits")
	d.Retention = goferry.Retention{Entries: time.Hour, IDs: time.Hour}
	retaining := open(s, d)
	s.await("the end of the pass", func() bool { return retaining.Health(s.Context(), time.Hour) == nil })
	assert.Must(s, retaining.Close(s.Context()))
	s.settle(sender)
	s.settle(sender) // A timer that moves to a finer slot may escape one listing.
	assert.DeepEqual(s, []int64{retry("trimmed", nil), retry("unvisited", nil)}, []int64{3, 3})

	s.wantFinished(finishedC356395, map[string]*goferry.Service[int, int, int]{"stock": stock, "orders": sender, "visits": visits})
}

// wantFinished compares the keys of services with the lines of a file finished.txt.
func (s scene) wantFinished(finished string, services map[string]*goferry.Service[int, int, int]) {
	want := regexp.MustCompile(`(?m)^(#.*)?\n`).ReplaceAllString(finished, "")
	for line := range strings.Lines(want) {
		name, key := strings.Fields(line)[0], strings.Fields(line)[1]
		got, err := describe(s.Context(), services[name], key)
		assert.Must(s, err)
		assert.DeepEqual(s, fmt.Sprintln(name, key, got), line)
	}
}

// hash matches the part of a generated ID that depends on the time.
var hash = regexp.MustCompile(`[0-9a-f]{32}`)

// describe returns the state and the entries of key as one line.
func describe(ctx context.Context, service *goferry.Service[int, int, int], key string) (string, error) {
	state, _, err := service.State(ctx, key)
	if err != nil {
		return "", err
	}
	history, err := service.History(ctx, key, 0, 10)
	line := fmt.Sprint("= ", state)
	for _, e := range history {
		line += fmt.Sprint(" | ", hash.ReplaceAllString(e.ID, "*"), " ", e.Events, string(e.Rejection), e.Metadata["delay"])
	}
	return line, err
}
