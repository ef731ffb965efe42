package servicetest

import (
	"context"
	"time"

	"github.com/goferry/goferry"
)

func init() {
	cases["since"] = since
}

// L102: a subscription gets the entries from its start time on, including those from before it was added.
func since(s scene) {
	old := open(s, counter())
	s.submit(old, "k", "before", add{N: 1}, nil)
	time.Sleep(time.Millisecond)
	start := s.submit(old, "k", "at", add{N: 1}, nil).Time
	s.wantErr(old.Close(s.Context()), nil)

	got := make(chan string, 10)
	service := open(s, counter(goferry.Subscription("mail", func(_ context.Context, e entry) error {
		got <- e.ID
		return nil
	}).Since(start)))
	s.submit(service, "k", "after", add{N: 1}, nil)
	s.settle(service)
	s.wantSum(service, "k", 3)
	equal(s, []string{<-got, <-got}, []string{"at", "after"})
}
