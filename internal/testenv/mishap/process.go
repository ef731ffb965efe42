// Package mishap kills processes, cuts the power of their disks, and makes their syncs slow or
// fail.
package mishap

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"
)

// ErrUnable is the error of something that this machine cannot do, or that this user is not allowed
// to do.
var ErrUnable = errors.New("this machine cannot do this")

// Process is another process. Some lines of its output are kept. Make one with [Start].
type Process struct {
	cmd        *exec.Cmd
	prefix     string
	complaints strings.Builder // Its standard error. Read it after the process has ended.
	says       *os.File        // Its standard output, to which catchUp writes a mark.
	marked     chan struct{}   // Receives when listen has read a mark.
	ended      chan struct{}
	exit       error // Written before ended is closed.

	mu    sync.Mutex
	grown chan struct{} // guarded by mu; closed with the next line
	lines []string      // guarded by mu
}

// Start starts cmd in a process group of its own. It keeps the lines of its standard output that
// begin with prefix, without the prefix. End the process with [Process.Kill].
func Start(cmd *exec.Cmd, prefix string) (*Process, error) {
	out, says, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, prefix: prefix, says: says, marked: make(chan struct{}), ended: make(chan struct{}), grown: make(chan struct{})}
	cmd.Stdout = says
	if cmd.Stderr == nil {
		cmd.Stderr = &p.complaints
	}
	ownGroup(cmd)
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, out.Close(), says.Close())
	}
	go p.listen(out)
	return p, nil
}

func (p *Process) listen(out *os.File) {
	defer close(p.ended)
	defer out.Close()
	exit := make(chan error, 1)
	go func() {
		err := p.cmd.Wait()
		p.says.Close() // So that out ends.
		exit <- err
	}()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if line, ok := strings.CutPrefix(lines.Text(), p.prefix); ok {
			p.keep(line)
		} else if lines.Text() == mark {
			p.marked <- struct{}{}
		}
	}
	p.exit = <-exit
}

// mark is a line that the processes do not print themselves.
const mark = "mishap: all before this is kept"

// catchUp returns when every line is kept that the process has printed so far. On a busy machine
// thousands of lines may not have been read yet.
func (p *Process) catchUp() {
	fmt.Fprintf(p.says, "\n%s\n", mark) // Fails if the process has ended.
	select {
	case <-p.marked:
	case <-p.ended:
	}
}

func (p *Process) keep(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lines = append(p.lines, line)
	close(p.grown)
	p.grown = make(chan struct{})
}

// printed returns how many lines have been kept, and a channel that is closed with the next one.
func (p *Process) printed() (lines int, grown <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.lines), p.grown
}

// Lines returns the lines that have been kept so far.
func (p *Process) Lines() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.lines)
}

// Printed returns how many lines have been kept.
func (p *Process) Printed() int {
	lines, _ := p.printed()
	return lines
}

// Await returns when that many more lines have been kept. It fails if the process ends before that,
// or if there is no line for as long as patience.
func (p *Process) Await(more int, patience time.Duration) error {
	until, _ := p.printed()
	for until += more; ; {
		printed, grown := p.printed()
		if printed >= until {
			return nil
		}
		select {
		case <-grown:
		case <-p.ended:
			return fmt.Errorf("the process ended by itself (%s):\n%s", fmt.Sprint(p.exit), p.complaints.String())
		case <-time.After(patience):
			return fmt.Errorf("the process has printed %d lines, and none for %v", printed, patience)
		}
	}
}

// Kill kills the process and its children if it has not ended yet, waits for it, and returns all
// lines that were kept.
func (p *Process) Kill() []string {
	killGroup(p.cmd)
	<-p.ended
	return p.lines
}
