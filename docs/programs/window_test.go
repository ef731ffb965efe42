package programs_test

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
)

// Visit says for how long a reader has had an article open.
type Visit struct {
	ID      string
	Seconds int
}

// Article has the reading time by which articles are ranked. A visit that counts twice does no harm.
type Article struct {
	Seconds int
	Recent  fold.Recent[string, int]
}

func visit(a Article, v Visit) (next Article, seconds int, changed bool) {
	if seconds, ok := a.Recent.Find(v.ID); ok {
		return a, seconds, false
	}
	a.Seconds += v.Seconds
	a.Recent = a.Recent.Add(v.ID, a.Seconds, 100)
	return a, a.Seconds, true
}

type Articles = backends.ViewStore[string, Article]

var visits = projected.WholeRecord(
	fold.New[*backends.Error](func(v Visit) string { return v.ID }, Articles.Read, backends.Step(visit), Articles.Commit, retry),
	backends.Record[Article].Pending, Articles.Project)

func Example_window() {
	store := memory.New[string](func(a Article) int { return a.Seconds })

	outcomes, err := visits.Provide(store).Call(context.Background(), "news", []Visit{{"v1", 40}, {"v2", 5}, {"v1", 40}})
	for _, outcome := range outcomes {
		fmt.Println(outcome.Result)
	}
	fmt.Println(err)
	// Output:
	// 40
	// 45
	// 40
	// <nil>
}
