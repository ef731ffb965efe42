package outboxes

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
)

// fault is what becomes of a request.
type fault string

const (
	answered fault = "is answered"
	refused  fault = "is refused"
	lost     fault = "loses its reply"
	delayed  fault = "is delayed"
)

var errFault = errors.New("a fault")

// process is a coroutine that parks before each request, and is its own [outbox.Table]. The state is the applied IDs,
// each of one letter, and a row is the state after its input.
type process struct {
	world *world
	name  string

	advance func() (string, bool)
	crash   func()
	yield   func(request string) bool

	request  string // The request that it is parked at, or "" once it has ended.
	fault    fault  // What the world has chosen for that request.
	crashed  bool
	observed string // All replies so far, which decide what it does next.

	failed   string // Its last request, if that has met a fault.
	repeated int    // How often it has sent its last request again.
}

// send parks, and then applies a request as the world has chosen.
func (p *process) send(request string, apply func() (reply string, err error)) (reply string, err error) {
	p.crashed = p.crashed || !p.yield(request)
	p.countRepeat(request)

	err = errFault
	switch {
	case p.crashed:
	case p.fault == answered:
		reply, err = apply()
	case p.fault == lost:
		_, _ = apply()
	case p.fault == delayed:
		p.world.late = append(p.world.late, lateWrite{request, apply})
	}

	p.observed += fmt.Sprintln(reply, err)
	return reply, err
}

func (p *process) countRepeat(request string) {
	p.repeated++
	if request != p.failed || p.crashed {
		p.repeated = 0
	}

	p.failed = ""
	if p.fault != answered {
		p.failed = request
	}
}

// Get uses the body as its token.
func (p *process) Get(context.Context, string) ([]byte, string, error) {
	body, err := p.send("read the record", func() (string, error) { return p.world.body, nil })
	return []byte(body), body, err
}

func (p *process) Swap(_ context.Context, _, token string, body []byte, pending bool) (string, error) {
	next, err := p.swap(token, body, pending)
	p.world.repeats.commits = max(p.world.repeats.commits, p.repeated)
	return next, err
}

func (p *process) swap(token string, body []byte, pending bool) (string, error) {
	return p.send("swap "+token+" for "+string(body), func() (string, error) {
		if p.world.body != token {
			return "", backends.ErrConflict
		}
		p.world.store(string(body), pending)
		return string(body), nil
	})
}

func (p *process) Insert(_ context.Context, _ string, entries []outbox.Entry[string]) []error {
	errs := make([]error, len(entries))
	for i, entry := range entries {
		if entry.ID == p.world.badRow {
			errs[i] = errFault
			continue
		}

		_, errs[i] = p.send("insert "+entry.Row, func() (string, error) {
			p.world.rows[entry.ID] = entry.Row
			return "", nil
		})
	}
	return errs
}

func (p *process) Find(_ context.Context, _ string, ids []string) (map[string]string, error) {
	found := map[string]string{}
	_, err := p.send("read rows", func() (string, error) {
		for _, id := range ids {
			if row, ok := p.world.rows[id]; ok {
				found[id] = row
			}
		}
		return fmt.Sprint(found), nil
	})

	p.world.repeats.finds = max(p.world.repeats.finds, p.repeated)
	return found, err
}

func (p *process) PendingKeys(context.Context) iter.Seq2[string, error] {
	panic("the scenarios sweep with Resume")
}
