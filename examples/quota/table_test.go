package quota_test

import (
	"errors"
	"hash/crc32"
	"net/http"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/goferry/goferry/examples/quota"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

type visit struct{ page, id string }

var countVisits = outbox.New(
	func(v visit) string { return v.id },
	func(visits int, _ visit) (int, int, error) { return visits + 1, visits, nil },
	outbox.Config{},
)

// allowed is how many requests a second the store of withQuota takes.
const allowed = 60

// withQuota returns a store that answers 429 beyond its quota.
func withQuota() *server {
	store := newServer()
	store.latency = latency
	allowance := rate.NewLimiter(allowed, allowed)
	store.refuse = func(w http.ResponseWriter) bool {
		if allowance.Allow() {
			return false
		}
		w.WriteHeader(http.StatusTooManyRequests)
		return true
	}
	return store
}

func TestAnOutboxUsesAQuotaThatItDoesNotKnow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const requestsPerVisit = 5
		store := withQuota()

		pages, err := outbox.Open(countVisits, store.table(), func(v visit) string { return v.page }, outbox.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer pages.Close(t.Context())

		var visits []visit
		for page := range 500 {
			visits = append(visits, visit{strconv.Itoa(page), "first"})
		}
		began := time.Now()
		_, errs := pages.SubmitAll(t.Context(), visits)

		accepted := 0.0
		for _, err := range errs {
			if err == nil {
				accepted++
			}
		}
		used := accepted * requestsPerVisit / time.Since(began).Seconds() / allowed
		t.Logf("%.2f of the quota", used)
		if accepted < 490 || used < 0.8 {
			t.Errorf("got %v inputs with %.2f of the quota, want at least 490 with 0.8", accepted, used)
		}
	})
}

// refusingOnce returns a store that gives this reply to its first request.
func refusingOnce(status int, retryAfter string) *server {
	store := newServer()
	store.refuse = func(w http.ResponseWriter) bool {
		if store.requests > 1 {
			return false
		}
		w.Header().Set("Retry-After", retryAfter)
		w.WriteHeader(status)
		return true
	}
	return store
}

func TestAThrottledWriteIsSentAgainAfterItsPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := refusingOnce(http.StatusTooManyRequests, "2")

		began := time.Now()
		if _, err := store.table().Swap(t.Context(), "key", "", []byte("7"), false); err != nil {
			t.Fatal(err)
		}
		if body, waited := string(store.records["key"].Body), time.Since(began); body != "7" || waited < 2*time.Second {
			t.Errorf("got the body %q after %v, want 7 after at least 2s", body, waited)
		}
	})
}

func TestAThrottledWriteWaitsForTheDateOfRetryAfter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		date := time.Now().Add(3 * time.Second)
		store := refusingOnce(http.StatusTooManyRequests, date.UTC().Format(http.TimeFormat))

		if _, err := store.table().Swap(t.Context(), "key", "", []byte("7"), false); err != nil {
			t.Fatal(err)
		}
		if early := time.Until(date); early > 0 {
			t.Errorf("the write was sent again %v before the date", early)
		}
	})
}

func TestTheDateOfRetryAfterGoesByTheServersClock(t *testing.T) {
	t.Parallel()
	for _, skew := range []time.Duration{-time.Hour, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			ready := time.Now().Add(2 * time.Second)

			store := newServer()
			store.refuse = func(w http.ResponseWriter) bool {
				if !time.Now().Before(ready) {
					return false
				}
				w.Header().Set("Date", time.Now().Add(skew).UTC().Format(http.TimeFormat))
				w.Header().Set("Retry-After", ready.Add(skew).UTC().Format(http.TimeFormat))
				w.WriteHeader(http.StatusTooManyRequests)
				return true
			}

			_, err := store.table().Swap(t.Context(), "key", "", []byte("7"), false)
			if err != nil || store.requests != 2 {
				t.Errorf("the server is %v ahead: got %v after %d requests, want success after two", skew, err, store.requests)
			}
		})
	}
}

func TestAWriteIsNotSentAgainBeforeADistantRetryAfter(t *testing.T) {
	t.Parallel()
	for _, retryAfter := range []string{"9999999999", "Fri, 31 Dec 9999 23:59:59 GMT"} {
		synctest.Test(t, func(t *testing.T) {
			store := refusingOnce(http.StatusTooManyRequests, retryAfter)

			_, err := store.table().Swap(t.Context(), "key", "", []byte("7"), false)
			if failure.After(err) < time.Hour || store.requests != 1 {
				t.Errorf("%s: got %v after %d requests, want a long pause after one", retryAfter, err, store.requests)
			}
		})
	}
}

func TestAWriteIsNotSentAgainAfterA503(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := refusingOnce(http.StatusServiceUnavailable, "1")

		_, err := store.table().Swap(t.Context(), "key", "", []byte("7"), false)
		if err == nil || failure.IsNotWritten(err) || store.requests != 1 {
			t.Errorf("got %v after %d requests, want an unknown outcome after one", err, store.requests)
		}
	})
}

func TestInsertStopsAtAThrottleThatLasts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := refusingOnce(http.StatusTooManyRequests, "60")

		errs := store.table().Insert(t.Context(), "key", []outbox.Entry[int]{{ID: "a"}, {ID: "b"}})
		if failure.After(errs[0]) != time.Minute || !errors.Is(errs[1], errs[0]) || store.requests != 1 {
			t.Errorf("got %v after %d requests, want a pause of a minute for both rows after one", errs, store.requests)
		}
	})
}

func TestTheTableConforms(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Parallel()
	open := func(*testing.T) quota.Table { return newServer().table() }

	kit := sim.ForOutbox(open, outbox.Config{}, func(id string) int { return int(crc32.ChecksumIEEE([]byte(id))) })
	kit.VirtualTime = true
	kit.Histories = 20
	kit.Test(t)
}
