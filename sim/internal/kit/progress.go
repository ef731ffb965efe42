package kit

import "time"

const progressInterval = 10 * time.Second

// progress logs how far a simulation is, so that one on a slow store does not look stuck. A nil progress
// logs nothing.
type progress struct {
	logf          func(format string, args ...any)
	done, total   int
	began, logged time.Time
}

func newProgress(logf func(string, ...any), total int) *progress {
	now := time.Now()
	return &progress{logf: logf, total: total, began: now, logged: now}
}

// add counts a finished history.
func (p *progress) add() {
	if p == nil {
		return
	}
	p.done++
	if time.Since(p.logged) < progressInterval || p.done >= p.total {
		return
	}

	p.logged = time.Now()
	remaining := time.Since(p.began) / time.Duration(p.done) * time.Duration(p.total-p.done)
	p.logf("sim: %d of %d histories done, about %v to go; set Kit.Histories to run fewer", p.done, p.total, remaining.Round(time.Second))
}
