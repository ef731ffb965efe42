//go:build unix

package apitest_test

import (
	"context"
	"errors"
	"iter"
	"net"
	"net/rpc"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

var (
	errMoved   = errors.New("the box was changed")
	errTooLong = errors.New("longer than any letter may be")
)

const longest = 1000

// Counter is the server. It keeps its data when connections end. Its boxes and errors have the types
// of a Diary.
type Counter struct {
	mu    sync.Mutex
	boxes map[string]Day // guarded by mu
}

// Change is a request to replace a box.
type Change struct {
	Name       string
	Read, Next Day
}

func (c *Counter) Read(name string, box *Day) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	*box = c.boxes[name]
	return nil
}

func (c *Counter) Replace(change Change, box *Day) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := c.boxes[change.Name]
	switch {
	case held.Version != change.Read.Version:
		return errMoved
	case slices.ContainsFunc(change.Next.Lines, func(letter string) bool { return len(letter) > longest }):
		return errTooLong
	}
	change.Next.Version++
	c.boxes[change.Name] = change.Next
	*box = change.Next
	return nil
}

func (c *Counter) Waiting(_ string, names *[]string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, box := range c.boxes {
		if box.Behind {
			*names = append(*names, name)
		}
	}
	return nil
}

// forget loses every box, as a server does that replies without writing. It must lose them all,
// because the last changes alone might be some that were never acknowledged.
func (c *Counter) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.boxes)
}

// Office is a running server.
type Office struct {
	counter  *Counter
	address  string
	listener net.Listener
	running  sync.WaitGroup
	mu       sync.Mutex
	conns    []net.Conn // guarded by mu
}

func newOffice(t *testing.T) *Office {
	o := &Office{counter: &Counter{boxes: map[string]Day{}}, address: "127.0.0.1:0"}
	assert.Must(t, o.open())
	t.Cleanup(o.close)
	return o
}

func (o *Office) open() (err error) {
	if o.listener, err = net.Listen("tcp", o.address); err != nil {
		return err
	}
	o.address = o.listener.Addr().String()
	server := rpc.NewServer()
	if err := server.Register(o.counter); err != nil {
		return err
	}
	o.running.Go(func() {
		for {
			conn, err := o.listener.Accept()
			if err != nil {
				return
			}
			o.mu.Lock()
			o.conns = append(o.conns, conn)
			o.mu.Unlock()
			o.running.Go(func() { server.ServeConn(conn) })
		}
	})
	return nil
}

func (o *Office) close() {
	o.listener.Close()
	o.mu.Lock()
	for _, conn := range o.conns {
		conn.Close()
	}
	o.mu.Unlock()
	o.running.Wait()
}

// Post is a client. Its field spoiled is a fault for the tests of the kit.
type Post struct {
	address string
	spoiled string
	mu      sync.Mutex
	client  *rpc.Client // guarded by mu; nil if there is none
}

func newPost(t *testing.T, address string) *Post {
	p := &Post{address: address, spoiled: os.Getenv(spoiledPost)}
	t.Cleanup(func() { p.hangUp(p.client) })
	return p
}

func (p *Post) dial() (*rpc.Client, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.client != nil {
		return p.client, nil
	}
	client, err := rpc.Dial("tcp", p.address)
	if err == nil {
		p.client = client
	}
	return client, err
}

func (p *Post) hangUp(client *rpc.Client) {
	if client == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	client.Close()
	if p.client == client && p.spoiled != "clings" {
		p.client = nil
	}
}

// call sends a request and waits for the reply. If there is none, the outcome is unknown.
func (p *Post) call(ctx context.Context, method string, args, reply any) error {
	if ctx.Err() != nil {
		return Blot{ctx.Err(), true}
	}
	client, err := p.dial()
	if err != nil {
		return Blot{err, false}
	}
	sent := client.Go("Counter."+method, args, reply, make(chan *rpc.Call, 1))
	select {
	case <-sent.Done:
		err = sent.Error
	case <-ctx.Done():
		return Blot{ctx.Err(), p.spoiled != "is sure"}
	}
	_, said := errors.AsType[rpc.ServerError](err)
	switch {
	case err == nil:
		return nil
	case p.spoiled == "clings" && errors.Is(err, rpc.ErrShutdown):
		return err
	case !said && p.spoiled == "hopes": // From then on it never reaches the server again.
		return nil
	case !said && p.spoiled == "sends again":
		p.hangUp(client)
		return p.call(ctx, method, args, reply)
	case !said:
		p.hangUp(client)
		return Blot{err, p.spoiled != "is sure"}
	case strings.Contains(err.Error(), errTooLong.Error()) && p.spoiled != "says little":
		err = errTooLong
	}
	return Blot{err, false}
}

// ask returns the reply to a request. If the call fails, the rpc package may still write to reply,
// so the caller gets another value.
func ask[T any](p *Post, ctx context.Context, method string, args any) (answer T, err error) {
	reply := new(T)
	if err := p.call(ctx, method, args, reply); err != nil {
		return answer, err
	}
	return *reply, nil
}

func (p *Post) Read(ctx context.Context, name string) (Day, error) {
	return ask[Day](p, ctx, "Read", name)
}

func (p *Post) Commit(ctx context.Context, name string, read, next Day) (Day, error) {
	next.Behind = true
	return ask[Day](p, ctx, "Replace", Change{name, read, next})
}

func (p *Post) Project(ctx context.Context, name string, read Day) error {
	next := read
	next.Behind, next.Shown = false, read.Lines
	_, err := ask[Day](p, ctx, "Replace", Change{name, read, next})
	return err
}

func (p *Post) Listed(ctx context.Context, name string) ([]string, error) {
	box, err := p.Read(ctx, name)
	return box.Shown, err
}

func (p *Post) Waiting(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		names, err := ask[[]string](p, ctx, "Waiting", "")
		if err != nil {
			yield("", err)
		}
		for _, name := range names {
			if !yield(name, nil) {
				return
			}
		}
	}
}

// spoiledPost is the environment variable that names the fault of the clients of TestPost.
const spoiledPost = "GOFERRY_SIM_SPOILED_POST"

// TestPost sets every field of the kit that a store with a server can have. It runs itself in another
// process, to read what the kit reports.
func TestPost(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	t.Parallel()
	if os.Getenv(spoiledPost) == "" {
		mustReport(t, "TestPost", "", spoiledPost+"=not",
			`sim: of [1-9]\d* calls with a fault, [1-9]\d* failed with an unknown outcome, \d+ failed and certainly wrote nothing, and [1-9]\d* wrote`,
			`sim: [1-9]\d* acknowledgements under [1-9]\d+ cuts, seed \d+`,
			`sim: [1-9]\d* acknowledgements over 3 kills of the server`)
		mustReport(t, "TestPost", "(lost_requests_and_replies|connections_cut_at_random)", spoiledPost+"=stays",
			`not tried:\n( .*\n)* *lost requests and replies +no call met a fault: does Kit.Server.Dial use the address that it is given\?\n`,
			`connections cut at random +no call met a fault: does Kit.Server.Dial`)
		return
	}
	office := newOffice(t)
	letter := func(length int) func(string) []string {
		return func(string) []string { return []string{strings.Repeat("x", length)} }
	}
	kit := sim.ForProjected(projected.WholeRecord(
		fold.New[Blot](func(letter string) string { return letter }, (*Post).Read, jot, (*Post).Commit, schedule.Stop()),
		Day.Pending, (*Post).Project))
	kit.Open = func(t *testing.T) *Post { return newPost(t, office.address) }
	kit.Failure = func() Blot { return Blot{errMoved, false} }
	kit.Key = sim.AnyText
	kit.Input = func(_ string, n int) string { return sim.AnyText(n) }
	kit.Log, kit.View, kit.PendingKeys = Day.Log, (*Post).Listed, (*Post).Waiting
	kit.SecondHandle = func(t *testing.T, _ *Post) *Post { return newPost(t, office.address) }
	kit.Limit(errTooLong, letter(longest), letter(longest+1))
	kit.Server.Address = func(*testing.T) string { return office.address }
	kit.Server.Dial = func(t *testing.T, address string) *Post {
		if os.Getenv(spoiledPost) == "stays" {
			address = office.address
		}
		return newPost(t, address)
	}
	kit.Server.Start = func(t *testing.T) (_ *Post, kill, restart func()) {
		own := newOffice(t)
		kill = func() {
			own.close()
			if os.Getenv(spoiledPost) == "forgets" {
				own.counter.forget()
			}
		}
		return newPost(t, own.address), kill, func() { assert.Must(t, own.open()) }
	}
	kit.Histories = 200
	kit.Test(t)
}

// TestSpoiledPosts runs parts of TestPost in another process, with clients that have a fault. Each
// time the test must fail and name the law.
func TestSpoiledPosts(t *testing.T) {
	t.Parallel()
	tests := []struct{ spoiled, part, law string }{
		{"is sure", "lost_requests_and_replies", "a definite refusal wrote nothing"},
		{"sends again", "lost_requests_and_replies", "a definite refusal wrote nothing"},
		{"clings", "lost_requests_and_replies", "when a fault is over, calls succeed again"},
		{"forgets", "killed_servers", "what was answered is there after reopening"},
		{"hopes", "connections_cut_at_random", "what was answered is there after reopening"},
		{"says little", "limits", "what is too large is refused by name"},
	}
	for _, tt := range tests {
		t.Run(tt.spoiled, func(t *testing.T) {
			if tt.spoiled == "clings" && testing.Short() {
				t.Skip("slow: the kit waits 15 s for calls to succeed again")
			}
			t.Parallel()
			mustGoRed(t, "TestPost", tt.part, tt.law, spoiledPost+"="+tt.spoiled)
		})
	}
}
