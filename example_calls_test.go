package goferry_test

import (
	"context"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry"
)

func ExampleView_MaxCalls() {
	ctx := context.Background()

	// The mail server accepts four connections at a time.
	var sent atomic.Int64
	send := func(context.Context, goferry.Entry[string]) error {
		sent.Add(1)
		return nil
	}
	mail := goferry.Subscription("mail", send).Since(time.Now()).MaxCalls(4)

	signups := goferry.Define("signups",
		func(_ bool, address string) ([]string, error) { return []string{address}, nil },
		func(bool, string) bool { return true })
	signups.Views = []goferry.View[string]{mail}

	service, err := goferry.Open(ctx, goferry.Memory(), signups)
	if err != nil {
		log.Fatal(err)
	}
	defer service.Close(ctx)

	for i := range 20 {
		user := fmt.Sprint("user", i)
		if _, err := service.Submit(ctx, user, "signup", user+"@example.com"); err != nil {
			log.Fatal(err)
		}
	}

	fmt.Println(service.WaitIdle(ctx), sent.Load())
	// Output: <nil> 20
}
