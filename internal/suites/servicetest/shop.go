package servicetest

import (
	"time"

	"github.com/goferry/goferry"
)

// This file defines the services in the fixtures of releases. Their data depends on it, so it must
// not change.

// sums defines a service that adds up its commands, and rejects negative ones.
func sums(name string) goferry.Definition[int, int, int] {
	return goferry.Define(name, func(_, n int) ([]int, error) {
		if n < 0 {
			return nil, goferry.Rejection("negative")
		}
		return []int{n}, nil
	}, func(sum, n int) int { return sum + n })
}

// orders forwards the command "order" to the same key of the service stock, after the delay in its
// metadata. The reply is the event 200 or 400.
func orders() goferry.Definition[int, int, int] {
	d := sums("orders")
	d.Views = append(d.Views, goferry.Route("reserve", "stock", func(e goferry.Entry[int]) []goferry.Send[int, int] {
		if e.ID != "order" {
			return nil
		}
		send := goferry.Send[int, int]{To: e.Key, Command: e.Command.(int), IfAccepted: []int{200}, IfRejected: []int{400}}
		if delay, err := time.ParseDuration(e.Metadata["delay"]); err == nil {
			send.At = e.Time.Add(delay)
		}
		return []goferry.Send[int, int]{send}
	}))
	return d
}
