// Package clients generates concurrent load on the service, then checks that every acknowledged
// posting appears in its statement exactly once.
package clients

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/goferry/goferry/schedule"
)

// Clients book postings of one cent each, to accounts of their own. Set the fields before Run.
type Clients struct {
	// URL returns the address of an instance of the service, for each request anew.
	URL func() string
	// Number is how many clients there are. Each has one posting out at a time.
	Number int
	// Accounts is how many accounts they book to.
	Accounts int
	// Rate is how many postings they begin a second, all together, if the service keeps up. 0 means
	// that each begins its next one at once.
	Rate float64
	// Patience is how long a posting is repeated until it is answered.
	Patience time.Duration

	name string // Begins the names of the accounts, so that nobody else books to them.
	http http.Client

	mu       sync.Mutex
	booked   map[string][]string // guarded by mu; the ids that were acknowledged, by account
	answers  map[string]int      // guarded by mu; by status
	repeated int                 // guarded by mu
	took     []time.Duration     // guarded by mu; from when each posting was due to its outcome
	gaveUp   error               // guarded by mu; the last posting without an outcome
}

// Run books postings until ctx ends, and returns when the last ones are answered.
func (c *Clients) Run(ctx context.Context) {
	c.mu.Lock()
	c.booked, c.answers = map[string][]string{}, map[string]int{}
	c.mu.Unlock()
	c.name = strings.ToLower(rand.Text()[:8])
	c.http.Transport = &http.Transport{MaxIdleConnsPerHost: c.Number}
	c.http.Timeout = 10 * time.Second // The answer is lost if it takes longer.
	defer c.http.CloseIdleConnections()
	begun := time.Now()
	var running sync.WaitGroup
	for client := range c.Number {
		running.Go(func() {
			for n := client; ctx.Err() == nil; n += c.Number {
				due := time.Now()
				if c.Rate > 0 {
					// A posting that begins late counts from when it was due. Otherwise a service that
					// stands still would only spoil the times of those that are out.
					due = begun.Add(time.Duration(float64(n) / c.Rate * float64(time.Second)))
					if schedule.Sleep(ctx, time.Until(due)) != nil {
						return
					}
				}
				c.book(context.WithoutCancel(ctx), fmt.Sprint(c.name, "-", n%c.Accounts), fmt.Sprint(n), due)
			}
		})
	}
	running.Wait()
}

var again = schedule.Exponential(5 * time.Millisecond).Capped(200 * time.Millisecond).Jittered()

// book repeats a posting until its outcome is known, always with the same Idempotency-Key.
func (c *Clients) book(ctx context.Context, account, id string, due time.Time) {
	ctx, cancel := context.WithTimeout(ctx, c.Patience)
	defer cancel()
	tries := 0
	status, err := schedule.Retry(ctx, again, func(ctx context.Context) (int, error) {
		tries++
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.URL()+"/accounts/"+account+"/entries", strings.NewReader(`{"cents": 1}`))
		if err != nil {
			return 0, err
		}
		req.Header.Set("Idempotency-Key", id)
		status, err := c.ask(req, new(any))
		c.mu.Lock()
		defer c.mu.Unlock()
		if status == 0 {
			c.answers["no answer"]++
		} else {
			c.answers[fmt.Sprint(status, " ", http.StatusText(status))]++
		}
		return status, err
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.repeated += tries - 1
	c.took = append(c.took, time.Since(due))
	if err != nil {
		c.gaveUp = fmt.Errorf("posting %s to %s: %w", id, account, err)
	} else if status == http.StatusOK || status == http.StatusAccepted {
		c.booked[account] = append(c.booked[account], id)
	}
}

// ask sends a request and decodes the answer. The status is 0 if there was none.
func (c *Clients) ask(req *http.Request, answer any) (status int, err error) {
	res, err := c.http.Do(req)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	if res.StatusCode == http.StatusTooManyRequests || res.StatusCode >= 500 {
		return res.StatusCode, busy{res.Status, retryAfter(res.Header)}
	}
	return res.StatusCode, json.NewDecoder(res.Body).Decode(answer)
}

// retryAfter returns the pause that a reply asks for, as a number of seconds or as a date. It is 0 if there is none.
func retryAfter(header http.Header) time.Duration {
	value := header.Get("Retry-After")
	if date, err := http.ParseTime(value); err == nil {
		now, err := http.ParseTime(header.Get("Date")) // The server's clock may differ from ours.
		if err != nil {
			now = time.Now()
		}
		return max(date.Sub(now), 0)
	}

	seconds, _ := strconv.ParseUint(value, 10, 32) // With more bits, the duration could overflow.
	return time.Duration(seconds) * time.Second
}

// busy is an answer after which a client asks again, but not before the time that it says.
type busy struct {
	status string
	after  time.Duration
}

func (b busy) Error() string             { return b.status }
func (b busy) RetryAfter() time.Duration { return b.after }
