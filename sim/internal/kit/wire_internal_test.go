package kit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

// TestJudge has what a call with a fault on its connection returned, and whether it had written. Before
// it the log was a.
func TestJudge(t *testing.T) {
	t.Parallel()
	refused, unsure := &rejection{sure: true}, &rejection{}
	commit := Op{Kind: Commit, IDs: letters("ab"), Answered: func() ([]any, bool) { return letters("ab"), true }}
	tests := []struct {
		name   string
		op     Op
		after  string // the log
		err    error
		counts string // of unknown, definite and landed ones
		want   string
	}{
		{"written and answered", commit, "ab", nil, "0 0 0", ""},
		{"answered and not written", commit, "a", nil, "0 0 0", "an answered write is read back: the commit of the client succeeded with the log [\"a\" \"b\"], and a read after it returned [\"a\"]"},
		{"refused", commit, "a", refused, "0 1 0", ""},
		{"refused and written", commit, "ab", refused, "0 0 1", "a definite refusal wrote nothing: the error of a commit with a fault (reply lost) says that nothing was written (rejected), but it was written"},
		{"unknown and written", commit, "ab", unsure, "1 0 1", ""},
		{"unknown and not written", commit, "a", unsure, "1 0 0", ""},
		{"hanging", commit, "a", errHangs, "0 0 0", "when a fault is over, calls succeed again: a commit with a fault (reply lost) has not returned within 14s after its context had ended"},
	}
	for _, test := range tests {
		store := newShelf(t)
		before := holds("a", "", true)
		after := holds(test.after, "", true)
		after.logs = len(test.after) - 1
		v := &victim{session: &session{store: store, key: "k", history: &History{}, state: after}, w: &Wire{}, fate: fate{name: "reply lost"}, inputs: 2}
		v.judge(test.op, before, test.err)
		if got := fmt.Sprint(v.w.Unknown, v.w.Definite, v.w.Landed); textOf(v.broken) != test.want || got != test.counts || v.w.Faults != 1 {
			t.Errorf("%s: got %q and %s of %d, want %q and %s", test.name, textOf(v.broken), got, v.w.Faults, test.want, test.counts)
		}
	}
}

// A commit that was refused for certain must not be in the log later either.
func TestJudgeRemembersRefusals(t *testing.T) {
	t.Parallel()
	v := &victim{session: &session{store: newShelf(t), key: "k", history: &History{}, state: holds("a", "", true)}, w: &Wire{}, inputs: 2}
	v.judge(Op{Kind: Commit}, v.state, &rejection{sure: true})
	if v.broken != nil {
		t.Fatal(v.broken)
	}
	before := v.state
	v.state = holds("acb", "", true)
	v.state.logs++
	v.judge(Op{Kind: Commit}, before, errors.New("reply lost"))
	if got, want := textOf(v.broken), "a definite refusal wrote nothing: the error of the commit of \"b\" said that nothing was written, but it was written later"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestInsistent has a store whose connection is lost for a while, or for ever.
func TestInsistent(t *testing.T) {
	t.Parallel()
	for _, away := range []time.Duration{0, time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			down := func() error {
				if time.Since(began) < away {
					return errors.New("down")
				}
				return nil
			}
			s := insistent(&Store{
				Read: func(context.Context, any) (any, error) { return "record", down() },
				View: func(context.Context, any) ([]any, error) { return letters("a"), down() },
				PendingKeys: func(context.Context) iter.Seq2[any, error] {
					return func(yield func(any, error) bool) {
						if yield("k", nil) && yield("l", nil) && down() != nil {
							yield(nil, down())
						}
					}
				},
			})
			for name, read := range map[string]func() (any, error){
				"read": func() (any, error) { return s.Read(t.Context(), "k") },
				"view": func() (any, error) { return s.View(t.Context(), "k") },
				"list": func() (any, error) { return collect(s.PendingKeys(t.Context())) },
			} {
				began = time.Now()
				got, err := read()
				took := time.Since(began)
				if (err == nil) != (away < limit) || took < min(away, limit) || took > min(away, limit)+time.Millisecond {
					t.Errorf("%s, away for %v: got %v, %v after %v", name, away, got, err, took)
				}
				if want := map[string]string{"read": "record", "view": "[a]", "list": "[k l]"}[name]; err == nil && fmt.Sprint(got) != want {
					t.Errorf("%s: got %v, want %s", name, got, want)
				}
			}
			for range s.PendingKeys(t.Context()) {
				break
			}
		})
	}
}

// line is a client of a server that performs operations. A request is the number of an operation.
type line struct {
	address string
	server  *desk
	// spoil may change what becomes of a request that got no reply.
	spoil func(again func() (any, error)) (any, error)

	mu   sync.Mutex // held during a request
	conn net.Conn   // guarded by mu; nil if there is none
}

// desk is the server. It replies when it has performed an operation.
type desk struct {
	listener net.Listener
	running  sync.WaitGroup
	ops      sync.Map
	requests atomic.Int32
}

func newDesk(t *testing.T) *desk {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := &desk{listener: listener}
	d.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			d.running.Go(func() { d.serve(conn) })
		}
	})
	t.Cleanup(func() { listener.Close(); d.running.Wait() })
	return d
}

func (d *desk) serve(conn net.Conn) {
	defer conn.Close()
	for request := make([]byte, 4); ; {
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		if op, ok := d.ops.LoadAndDelete(string(request)); ok {
			op.(func())()
		}
		if _, err := conn.Write(request); err != nil {
			return
		}
	}
}

// ask has the server perform op. If there is no reply, the outcome is unknown.
func (l *line) ask(ctx context.Context, op func() (any, error)) (any, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.askOnce(ctx, op, func() (any, error) { return l.askOnce(ctx, op, nil) })
}

func (l *line) askOnce(ctx context.Context, op func() (any, error), again func() (any, error)) (any, error) {
	type reply struct {
		value any
		err   error
	}
	request := fmt.Appendf(nil, "%04x", l.server.requests.Add(1))
	replies := make(chan reply, 1)
	l.server.ops.Store(string(request), func() { value, err := op(); replies <- reply{value, err} })
	if l.conn == nil {
		conn, err := net.Dial("tcp", l.address)
		if err != nil {
			return nil, &backends.Error{Op: "dial", Class: backends.ErrRefused, Err: err}
		}
		l.conn = conn
	}
	conn := l.conn
	defer context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })()
	_, err := conn.Write(request)
	if err == nil {
		_, err = io.ReadFull(conn, request)
	}
	if err == nil {
		got := <-replies
		return got.value, got.err
	}
	conn.Close()
	l.conn = nil
	if l.spoil != nil && again != nil {
		return l.spoil(again)
	}
	return nil, &backends.Error{Op: "ask", Class: backends.ErrUnknown}
}

// newWire returns a store whose client reaches it through a proxy.
func newWire(t *testing.T, spoil func(again func() (any, error)) (any, error)) *Wire {
	t.Helper()
	near, server := newShelf(t), newDesk(t)
	p, err := proxy.New("tcp", server.listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	l := &line{address: p.Addr().String(), server: server, spoil: spoil}
	t.Cleanup(func() {
		if p.Close(); l.conn != nil {
			l.conn.Close()
		}
	})
	ctx := context.Background() // The server goes on when the client has left.
	far := near.Second()
	far.Read = func(until context.Context, key any) (any, error) {
		record, err := l.ask(until, func() (any, error) { return near.Read(ctx, key) })
		return cmp.Or(record, any(names{})), err
	}
	far.Write = func(until context.Context, key, read, next any) (any, error) {
		return l.ask(until, func() (any, error) { return near.Write(ctx, key, read, next) })
	}
	far.Delete = func(until context.Context, key, record any) error {
		_, err := l.ask(until, func() (any, error) { return nil, near.Delete(ctx, key, record) })
		return err
	}
	far.Rows.Put = func(until context.Context, key, record any, ids []any) []error {
		errs, err := l.ask(until, func() (any, error) { return near.Rows.Put(ctx, key, record, ids), nil })
		if err != nil {
			return slices.Repeat([]error{err}, len(ids))
		}
		return errs.([]error)
	}
	far.Rows.Clear = func(until context.Context, key, record any) error {
		_, err := l.ask(until, func() (any, error) { return nil, near.Rows.Clear(ctx, key, record) })
		return err
	}
	return &Wire{Proxy: p, Near: near, Far: far}
}

// TestHarm has clients that deal with a lost connection in their own ways.
func TestHarm(t *testing.T) {
	t.Parallel()
	type ask = func() (any, error)
	tests := []struct {
		name  string
		spoil func(again ask) (any, error)
		want  string
	}{
		{"unsure", nil, ""},
		{"sure", func(ask) (any, error) { return nil, &backends.Error{Op: "ask", Class: backends.ErrRefused} },
			"a definite refusal wrote nothing: the error of a commit with a fault (reply lost) says that nothing was written (ask: refused), but it was written"},
		{"sends again", func(again ask) (any, error) { return again() },
			"a definite refusal wrote nothing: the error of a commit with a fault (reply lost) says that nothing was written (commit K: conflict: the record is not the one that was read), but it was written"},
		{"says that it is done", func(ask) (any, error) { return names{}, nil },
			"an answered write is read back: the commit of the client succeeded with the log [\"a\"], and a read after it returned []"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			w := newWire(t, test.spoil)
			v := w.Harm(t.Context())
			if got := key.ReplaceAllString(textOf(v), "K"); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
			if v != nil && v.History.Steps[len(v.History.Steps)-1].Event == "" {
				t.Errorf("got the history %+v, want it to end with the fault", v.History.Steps)
			}
			// Five kinds of writes meet five faults. The slow connection does no harm, and two faults come too late.
			if v == nil && (w.Faults != 25 || w.Unknown+w.Definite != 20 || w.Landed != 10) {
				t.Errorf("got %d faults, %d unknown and %d definite outcomes, and %d writes, want 25, 20 together, and 10", w.Faults, w.Unknown, w.Definite, w.Landed)
			}
		})
	}
}

// TestHarmWithARequestPerRow has puts of which a fault hits only some rows.
func TestHarmWithARequestPerRow(t *testing.T) {
	t.Parallel()
	refused := &backends.Error{Op: "put", Class: backends.ErrRefused}
	tests := []struct {
		name string
		// after returns the error of a row that follows a failed one. put writes the row.
		after func(put func() error) error
		want  string
	}{
		{"goes on", func(put func() error) error { return put() }, ""},
		{"refuses the rest", func(func() error) error { return refused }, ""},
		{"reports the rest as written", func(func() error) error { return nil }, WriteFails.Name},
		{"writes the rest and refuses it", func(put func() error) error { put(); return refused }, Definite.Name},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			w := newWire(t, nil)
			putAll := w.Far.Rows.Put
			w.Far.Rows.Put = func(ctx context.Context, key, record any, ids []any) []error {
				errs := make([]error, len(ids))
				for i := range ids {
					put := func() error { return putAll(ctx, key, record, ids[i:i+1])[0] }
					if cmp.Or(errs...) == nil {
						errs[i] = put()
					} else {
						errs[i] = test.after(put)
					}
				}
				return errs
			}

			v := w.Harm(t.Context())
			if law, _, _ := strings.Cut(textOf(v), ":"); law != test.want {
				t.Errorf("got %v, want the law %q", v, test.want)
			}
		})
	}
}

// The refusal of one row says nothing about the others.
func TestJudgeTakesEachRowAlone(t *testing.T) {
	t.Parallel()
	refused := &rejection{sure: true}
	put := Op{Kind: Put, IDs: letters("abc"), RowErrs: func() []error { return []error{refused, nil, refused} }}
	v := &victim{session: &session{history: &History{}, state: holds("abc", "ab", true)}, w: &Wire{}}
	if v.judge(put, holds("abc", "a", true), refused); v.broken != nil || v.w.Definite != 1 {
		t.Errorf("got %v and %d definite outcomes, want no law broken and 1", v.broken, v.w.Definite)
	}
}

func TestALostReadIsNoAbsentKey(t *testing.T) {
	t.Parallel()
	w := newWire(t, nil)
	read := w.Far.Read
	w.Far.Read = func(ctx context.Context, key any) (any, error) {
		record, _ := read(ctx, key)
		return record, nil
	}
	if v := w.Interrupt(t.Context()); v == nil || v.Law != ReadFails {
		t.Errorf("got %v, want the law %q", v, ReadFails.Name)
	}
}

// A client whose connections are cut again and again must keep what was acknowledged.
func TestCut(t *testing.T) {
	t.Parallel()
	for _, sound := range []bool{true, false} {
		t.Run(fmt.Sprint("sound: ", sound), func(t *testing.T) {
			t.Parallel()
			w := newWire(t, nil)
			if !sound {
				w.Near = newShelf(t) // Which has nothing of it.
			}
			witness := NewWitness(func() (int, any) { return 7, w.Near.NewKey() })
			v := w.Cut(t.Context(), witness, rand.New(rand.NewPCG(1, 1)))
			if (v == nil) != sound || !sound && v.Law != Durable || w.Cuts < cuts || witness.Acks() < 40 || witness.First != 7 || len(witness.keys) != 4 {
				t.Errorf("got %v after %d acknowledgements for %d keys", v, witness.Acks(), len(witness.keys))
			}
		})
	}
}

// TestKills has a server that is killed three times, and may lose something.
func TestKills(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name     string
		forgets  bool
		restarts bool
		law      *Law
	}{
		{"it keeps everything", false, true, nil},
		{"it forgets a key", true, true, &Durable},
		{"it stays away", false, false, &GoesOn},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				store := newShelf(t)
				witness := NewWitness(func() (int, any) { return 0, store.NewKey() })
				var down atomic.Bool
				var told string
				write := store.Write
				store.Write = func(ctx context.Context, key, read, next any) (any, error) {
					if time.Sleep(time.Millisecond); down.Load() {
						return nil, errors.New("down")
					}
					return write(ctx, key, read, next)
				}
				v := Kills(t.Context(), store, witness, func() {
					told += "kill "
					down.Store(true)
					time.Sleep(10 * time.Millisecond)
					if test.forgets && told == "kill restart kill restart kill " {
						for record, err := store.Read(t.Context(), witness.keys[3]); err == nil && len(store.Log(record)) > 0; record, err = store.Read(t.Context(), witness.keys[3]) {
							store.Delete(t.Context(), witness.keys[3], record)
						}
					}
				}, func() { told += "restart "; down.Store(!test.restarts) })
				if test.law == nil && (v != nil || told != "kill restart kill restart kill restart " || witness.Acks() < 600) {
					t.Errorf("got %v, %s and %d acknowledgements, want three restarts", v, told, witness.Acks())
				}
				if test.law != nil && (v == nil || v.Law != *test.law) {
					t.Errorf("got %v, want law %q", v, test.law.Name)
				}
			})
		})
	}
}
