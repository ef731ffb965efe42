package servicetest

import (
	"errors"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
)

func init() {
	cases["Timers: a stuck timer is lag, and a waiting one is not"] = stuckTimerIsLag
	cases["a process that closes at once deletes the slots that it has delivered"] = closeDeletesSlots
}

// alarm is a command and an event. It sends each key in Ring its own name, after Delay if that is set.
type alarm struct {
	Ring   []string
	Delay  time.Duration
	Failed bool
}

// alarms defines a service that routes to another, and counts the rejections.
func alarms(to string) goferry.Definition[int, alarm, alarm] {
	d := goferry.Define("alarms", func(_ int, a alarm) ([]alarm, error) { return []alarm{a}, nil }, func(failed int, a alarm) int {
		if a.Failed {
			failed++
		}
		return failed
	})
	d.Views = append(d.Views, goferry.Route(to, to, func(e goferry.Entry[alarm]) (sends []goferry.Send[string, alarm]) {
		for _, key := range e.Events[0].Ring {
			send := goferry.Send[string, alarm]{To: key, Command: key, IfRejected: []alarm{{Failed: true}}}
			if delay := e.Events[0].Delay; delay != 0 {
				send.At = e.Time.Add(delay)
			}
			sends = append(sends, send)
		}
		return sends
	}).Since(time.Unix(0, 0)))
	return d
}

// bells defines a service that counts its commands. The key "broken" fails, and "hangs" waits for release.
func bells(release <-chan struct{}) goferry.Definition[int, string, string] {
	return goferry.Define("bells", func(_ int, key string) ([]string, error) {
		switch key {
		case "broken":
			return nil, errors.New("broken")
		case "hangs":
			<-release
		}
		return []string{key}, nil
	}, func(n int, _ string) int { return n + 1 })
}

func (s scene) ring(service *goferry.Service[int, alarm, alarm], id string, delay time.Duration, keys ...string) {
	s.Helper()
	_, err := service.Submit(s.Context(), "clock", id, alarm{Ring: keys, Delay: delay})
	assert.Must(s, err)
}

func (s scene) countSlots() (n int) {
	slots := goferry.Define(envelope.TimersOf("alarms"), func(int, string) ([]string, error) { return nil, nil }, func(int, string) int { return 0 })
	for _, err := range open(s, slots).Keys(s.Context()) {
		assert.Must(s, err)
		n++
	}
	return n
}

func stuckTimerIsLag(s scene) {
	open(s, bells(nil))
	service := open(s, alarms("bells"))
	s.ring(service, "waits", time.Hour, "broken")
	s.settle(service)
	assert.Must(s, service.Health(s.Context(), time.Nanosecond))
	s.ring(service, "fails", -time.Hour, "broken")
	s.await("the lag of the timer", func() bool {
		lags, err := service.Lag(s.Context())
		assert.Must(s, err)
		return lags["goferry:route:bells"].Pending == 0 && lags[envelope.TimersView].Pending == 1
	})
	assert.MustErrorIs(s, service.Health(s.Context(), time.Nanosecond), projected.ErrLate)
}

func closeDeletesSlots(s scene) {
	open(s, bells(nil))
	service := open(s, alarms("bells"))
	s.ring(service, "waits", time.Hour, "a")
	s.ring(service, "fires", -time.Hour, "a")
	s.settle(service)
	assert.Must(s, service.Close(s.Context()))
	assert.DeepEqual(s, s.countSlots(), 1)
}
