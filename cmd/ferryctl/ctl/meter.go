package ctl

import (
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"
)

// meter shows on stderr how far something is: by a bar on a terminal, and by a line now and then
// elsewhere. It may be used by several goroutines.
type meter struct {
	what   string
	isOpen bool
	bar    *progressbar.ProgressBar // nil where there is no terminal

	mu          sync.Mutex
	done, total int64     // guarded by mu
	last        time.Time // guarded by mu; when there was a line
}

// everySoOften is between two lines.
const everySoOften = 10 * time.Second

func newMeter(what string) *meter { return startMeter(what, false) }

// newOpenMeter returns a meter that only counts, because the total is not known.
func newOpenMeter(what string) *meter { return startMeter(what, true) }

func startMeter(what string, isOpen bool) *meter {
	steps := 1
	if isOpen {
		steps = -1 // That makes the bar a spinner.
	}

	m := &meter{what: what, isOpen: isOpen, last: time.Now()}
	if term.IsTerminal(int(os.Stderr.Fd())) {
		m.bar = progressbar.NewOptions(steps, progressbar.OptionSetWriter(os.Stderr), progressbar.OptionSetDescription(what),
			progressbar.OptionShowCount(), progressbar.OptionThrottle(100*time.Millisecond), progressbar.OptionClearOnFinish())
	}
	return m
}

// grow is for steps that are ahead.
func (m *meter) grow(steps int64) { m.move(0, steps) }

func (m *meter) step() { m.move(1, 0) }

func (m *meter) move(done, more int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done += done
	m.total += more
	switch {
	case m.bar != nil:
		if !m.isOpen {
			m.bar.ChangeMax64(m.total + 1) // The bar ends at its maximum, and more steps may follow.
		}
		_ = m.bar.Set64(m.done) // Only the terminal could fail.
	case done > 0 && time.Since(m.last) > everySoOften:
		m.last = time.Now()
		fmt.Fprintln(os.Stderr, m.lineLocked())
	}
}

func (m *meter) lineLocked() string {
	if m.isOpen {
		return fmt.Sprintf("%s %d", m.what, m.done)
	}
	return fmt.Sprintf("%s %d of %d", m.what, m.done, m.total)
}

// end takes the bar away. It may be called more than once.
func (m *meter) end() {
	if m.bar != nil {
		_ = m.bar.Finish()
	}
}
