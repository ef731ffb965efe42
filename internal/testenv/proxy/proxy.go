// Package proxy forwards connections between clients and a server, and loses some of the data for
// tests.
//
// It does not know the protocol. It forwards pieces: a piece is what one read of a connection
// returns, so it has at most one request or reply if these are sent one at a time, and at most 64
// KiB. [Proxy.Arm] chooses a fault for the next request. It is for connections on which the next
// piece is that request, so open them and prepare the statements before. [Proxy.Judge] decides
// about every piece. It is for connections that also send by themselves, as those of HTTP/2 do.
package proxy

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// From says who sent a piece.
type From int

const (
	// Client is the side that sends requests.
	Client From = iota
	// Server is the side that sends replies.
	Server
)

// Verdict says what happens to a piece.
type Verdict int

const (
	// Pass forwards the piece.
	Pass Verdict = iota
	// Drop loses the piece, and the connection stays open: a side that waits for this piece waits
	// for ever.
	Drop
	// Cut loses the piece, and resets the connection on both sides.
	Cut
	// Halve forwards the first half of the piece, and makes a new piece of the rest. A very short piece passes whole.
	Halve
)

// minHalved is the length of the shortest piece that Halve divides.
const minHalved = 12

// Fault is what happens to one request.
type Fault int

const (
	// LoseRequest resets the connection on both sides before the request has reached the server.
	LoseRequest Fault = iota + 1
	// LoseReply resets the connection on both sides when the server has replied, before the reply
	// has reached the client.
	LoseReply
	// Silence drops the reply of the server, and everything that is sent on the connection after
	// it. The connection stays open.
	Silence
)

// Proxy is a listener that forwards connections, at first without a fault. Make one with [New].
type Proxy struct {
	network, address string
	addr             *net.TCPAddr
	listener         net.Listener
	reservation      *link
	running          sync.WaitGroup
	used             atomic.Bool
	frozen           sync.RWMutex

	mu    sync.Mutex
	down  bool               // guarded by mu
	delay time.Duration      // guarded by mu
	judge func(From) Verdict // guarded by mu, and called with mu held
	armed *arming            // guarded by mu
	links map[*link]bool     // guarded by mu
	peak  int                // guarded by mu
}

// arming is a fault that waits for its request.
type arming struct {
	fault Fault
	fired chan struct{}
}

// link is one connection through the proxy.
type link struct {
	client, server net.Conn
	muted          bool    // guarded by the proxy's mu
	fault          *arming // guarded by the proxy's mu; the fault for the server's next piece
}

// New starts a proxy for the server at address, on a free local port. Close it at the end.
func New(network, address string) (*Proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	reservation, err := reservePort(listener)
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}

	p := &Proxy{
		network: network, address: address, addr: listener.Addr().(*net.TCPAddr), reservation: reservation, links: map[*link]bool{},
	}
	p.Judge(nil)
	p.listen(listener)
	return p, nil
}

func (p *Proxy) listen(listener net.Listener) {
	p.listener = listener
	p.running.Go(func() { p.accept(listener) })
}

// Addr returns the address that clients connect to.
func (p *Proxy) Addr() *net.TCPAddr { return p.addr }

// Used reports whether a client has ever connected.
func (p *Proxy) Used() bool { return p.used.Load() }

// Peak returns the most connections that were open at once.
func (p *Proxy) Peak() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.peak
}

// Freeze holds back all pieces until thaw is called, as a stopped server would. Nothing is lost.
func (p *Proxy) Freeze() (thaw func()) {
	p.frozen.Lock()
	return p.frozen.Unlock
}

// Arm chooses a fault for the next request. The channel is closed when the fault has happened,
// which for LoseReply and Silence is when the server has replied. If the connection of the request
// ends without a reply, the fault is for the next request. Only one fault is armed at a time, the
// last one.
func (p *Proxy) Arm(fault Fault) (fired <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.armed = &arming{fault: fault, fired: make(chan struct{})}
	return p.armed.fired
}

// Judge makes the proxy call judge for every piece from now on, one at a time. A nil judge passes
// everything.
func (p *Proxy) Judge(judge func(From) Verdict) {
	if judge == nil {
		judge = func(From) Verdict { return Pass }
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.judge = judge
}

// Slow makes the proxy wait for delay before it forwards a piece.
func (p *Proxy) Slow(delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = delay
}

// BlackHole drops everything that is sent on the connections that are open now. They stay open.
// Later connections are not affected.
func (p *Proxy) BlackHole() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		l.muted = true
	}
}

// Cut resets the connections that are open now. Later connections are not affected.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		l.reset()
	}
}

// Down resets all connections, and every new one until it is called with false.
func (p *Proxy) Down(down bool) {
	p.mu.Lock()
	p.down = down
	p.mu.Unlock()
	if down {
		p.Cut()
	}
}

// Calm ends the effects of Arm, Judge, Slow, BlackHole and Down, and resets all connections,
// because some may have lost data.
func (p *Proxy) Calm() {
	p.mu.Lock()
	p.armed, p.down, p.delay = nil, false, 0
	p.mu.Unlock()
	p.Judge(nil)
	p.Cut()
}

// Close resets every connection, and waits until all goroutines of the proxy have ended.
func (p *Proxy) Close() error {
	err := p.listener.Close()
	p.reservation.reset()
	p.Down(true)
	p.running.Wait()
	return err
}

func (p *Proxy) accept(listener net.Listener) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		p.used.Store(true)
		p.running.Go(func() { p.serve(client) })
	}
}

// serve returns when both directions have ended. If the server cannot be reached, it resets the
// client.
func (p *Proxy) serve(client net.Conn) {
	server, err := net.Dial(p.network, p.address)
	l := &link{client: client, server: server}
	if err != nil || !p.add(l) {
		l.reset()
		return
	}
	var both sync.WaitGroup
	both.Go(func() { p.forward(l, Client, client, server) })
	both.Go(func() { p.forward(l, Server, server, client) })
	both.Wait()
	p.remove(l)
}

func (p *Proxy) add(l *link) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.down {
		return false
	}
	p.links[l] = true
	p.peak = max(p.peak, len(p.links))
	return true
}

func (p *Proxy) remove(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.links, l)
	if l.fault != nil && p.armed == nil {
		p.armed = l.fault // The piece was no request, because it got no reply.
	}
}

// forward copies pieces until one side ends, and then ends the other. The protocols of the tests
// never close only one direction.
func (p *Proxy) forward(l *link, who From, from, to net.Conn) {
	defer l.reset()
	piece := make([]byte, 64<<10)
	for {
		n, err := from.Read(piece)
		if err != nil {
			return
		}
		if !p.deliver(l, who, piece[:n], to) {
			return
		}
	}
}

// deliver does to a piece what its verdict says, and reports whether the connection goes on.
func (p *Proxy) deliver(l *link, who From, piece []byte, to net.Conn) bool {
	for len(piece) > 0 {
		p.frozen.RLock()
		verdict, delay := p.hear(l, who)
		p.frozen.RUnlock()
		time.Sleep(delay)

		n := len(piece)
		switch {
		case verdict == Drop:
			return true
		case verdict == Cut:
			return false
		case verdict == Halve && n >= minHalved:
			n /= 2
		}

		if _, err := to.Write(piece[:n]); err != nil {
			return false
		}
		piece = piece[n:]
	}
	return true
}

func (p *Proxy) hear(l *link, who From) (Verdict, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.muted {
		return Drop, 0
	}
	verdict := p.judge(who)
	if verdict == Pass {
		verdict = p.meet(l, who)
	}
	if verdict == Cut {
		l.reset() // Before mu is released, because a test may go on as soon as the fault has happened.
	}
	return verdict, p.delay
}

// meet returns what the armed fault does to a piece. The caller holds p.mu.
func (p *Proxy) meet(l *link, who From) Verdict {
	switch {
	case who == Client && p.armed != nil:
		l.fault, p.armed = p.armed, nil
		if l.fault.fault != LoseRequest {
			return Pass
		}
	case who == Client || l.fault == nil:
		return Pass
	}
	fault := l.fault
	l.fault = nil
	defer close(fault.fired)
	if fault.fault == Silence {
		l.muted = true
		return Drop
	}
	l.reset()
	return Cut
}

// reset resets both connections: unread data is dropped, and both sides notice at once.
func (l *link) reset() {
	for _, conn := range []net.Conn{l.client, l.server} {
		if conn == nil {
			continue
		}
		if tcp, ok := conn.(*net.TCPConn); ok {
			tcp.SetLinger(0)
		}
		conn.Close() // Often the second time, so the error does not matter.
	}
}
