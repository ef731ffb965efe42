package service_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/schedule"
)

// Law CommandsComeFirst: a backlog appears just after some commands, and is read 32 keys at a time if those were late.
func TestWhichCommandsMakeABacklogYield(t *testing.T) {
	const never = time.Hour
	tests := map[string]struct {
		commit, view          time.Duration // how long these take
		deadline, cancelAfter time.Duration
		yields                bool
	}{
		"a slow commit":         {commit: 2 * time.Second, deadline: never, cancelAfter: never, yields: true},
		"a missed deadline":     {commit: time.Minute, deadline: 2 * time.Second, cancelAfter: never, yields: true},
		"a short deadline":      {commit: time.Second, deadline: time.Second / 2, cancelAfter: never},
		"a late cancellation":   {commit: time.Minute, deadline: never, cancelAfter: 2 * time.Second, yields: true},
		"an early cancellation": {commit: time.Second, deadline: never, cancelAfter: time.Second / 2},
		"a commit of a second":  {commit: time.Second, deadline: never, cancelAfter: never},
		"a slow awaited view":   {view: 3 * time.Second, deadline: never, cancelAfter: never},
	}
	methods := map[string]func(context.Context, bank, service.Request){
		"Submit":    func(ctx context.Context, b bank, r service.Request) { _, _ = b.SubmitRequest(ctx, r) },
		"SubmitAll": func(ctx context.Context, b bank, r service.Request) { b.SubmitAll(ctx, []service.Request{r}) },
	}

	for name, test := range tests {
		for method, submit := range methods {
			runCase(t, name+" in "+method, func(db *database) {
				var viewTakes time.Duration
				index := service.AwaitedView("index", calling(func(ctx context.Context) error { return schedule.Sleep(ctx, viewTakes) }))
				mail := service.Subscription("mail", calling(func(context.Context) error { return nil }))
				b := db.open(withViews(index, mail))
				b.apply("quick", change{Add: 1})

				viewTakes = test.view
				db.delay(opCommit, test.commit)
				ctx, cancel := context.WithTimeout(db.Context(), test.deadline)
				defer cancel()
				time.AfterFunc(test.cancelAfter, cancel)

				var commands sync.WaitGroup
				for key := range 8 {
					commands.Go(func() { submit(ctx, b, service.Request{Key: fmt.Sprint(key), ID: "id", Command: change{Add: 1}}) })
				}
				commands.Wait()
				db.heal()

				assert.Equal(db, db.readsOfANewBacklog() == 32, test.yields)
			})
		}
	}
}

// readsOfANewBacklog leaves 50 keys to the view "mail". It returns how many reads begin while the first ones hang.
func (db *database) readsOfANewBacklog() int {
	writer := db.open(withViews(service.AwaitedView("index", calling(func(context.Context) error { return nil }))))
	for key := range 50 {
		writer.apply(fmt.Sprint("old", key), change{Add: 1})
	}

	db.delay(opMarks, 2*time.Second)
	defer db.heal()

	reads := 0
	for _, c := range db.callsDuring(bankName, opMarks, func() { sleep(1900 * time.Millisecond) }) {
		if strings.HasPrefix(c.key, "old") {
			reads++
		}
	}
	return reads
}

func TestAClosingServiceDoesNotYield(t *testing.T) {
	run(t, func(db *database) {
		m := &mailer{sent: map[string]int{}}
		b := db.open(withViews(service.Subscription("mail", m.send)))
		b.apply("quick", change{Add: 1})

		db.delay(opCommit, 2*time.Second)
		var commands sync.WaitGroup
		for key := range 8 {
			commands.Go(func() { assert.NoError(db, assert.Err(b.submit(fmt.Sprint(key), "id", change{Add: 1}))) })
		}
		commands.Wait()
		db.heal()

		writer := db.open()
		for key := range 300 {
			writer.apply(fmt.Sprint("old", key), change{Add: 1})
		}
		db.delay(opMarks, 200*time.Millisecond)
		db.delay(opMove, 200*time.Millisecond)

		b.close()
		assert.Equal(db, len(m.sent), 1+8+300)
	})
}
