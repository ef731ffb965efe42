package tables_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// simulation compares several processes, whose requests fail in every way, with a plain map. They
// act one after the other, except in race.
//
// Each transaction also inserts an order with a number of its own. So the orders tell which
// transactions were applied, and whether as a whole.
type simulation struct {
	world
	clients []*actor
	past    []moment  // the tables as they were, the present last
	queued  []*effect // what was only enqueued, in order
	orders  int       // the number of the last order
	mu      sync.Mutex
	seen    *sync.Map // what happened at least once in all of the histories
}

// actor is a process, with the objects that it has read or written.
type actor struct {
	client
	held  map[string]*User
	least int // the index of the oldest moment that it may still see
}

// moment is the tables after a transaction.
type moment struct {
	users  map[string]row
	orders map[int]bool
	until  time.Time // when it was over at the latest, zero for the present
}

type row struct {
	name    string
	age     int
	version float64
}

// effect is what a transaction does if the rows are at the versions in from.
type effect struct {
	receipt sheets.Receipt
	order   int
	from    map[string]float64
	to      map[string]row // without the rows that it deletes
}

func TestSimulation(t *testing.T) {
	t.Parallel()
	var seen sync.Map
	histories := 0
	rapid.Check(t, func(rt *rapid.T) {
		histories++
		rapid.SyncTest(rt, func(rt *rapid.T) { simulate(rt, &seen) })
	})
	if histories < 40 || testing.Short() {
		return // Too few to have seen everything.
	}
	for _, what := range []string{"applied", "conflict", "refused", "unsettled", "crashed", "enqueued", "pending", "raced", "cached"} {
		if _, ok := seen.Load(what); !ok {
			t.Errorf("no history had: %s", what)
		}
	}
}

func simulate(rt *rapid.T, seen *sync.Map) {
	profile := rapid.SampledFrom([]sheetstest.Profile{sheetstest.P1, sheetstest.P2}).Draw(rt, "profile")
	s := &simulation{world: newWorld(rt, profile), seen: seen, past: []moment{{users: map[string]row{}, orders: map[int]bool{}}}}
	defer s.close()
	assert.Must(s, s.open().queue.Initialize(context.Background()))
	for range 3 {
		s.clients = append(s.clients, s.actor())
	}
	rt.Repeat(map[string]func(*rapid.T){
		"transact": s.transact,
		"enqueue":  s.enqueue,
		"read":     s.read,
		"pending":  s.pending,
		"race":     s.race,
		"process": func(rt *rapid.T) {
			c := s.which(rt)
			s.withFaults(rt, func(ctx context.Context) { _, _ = c.queue.Resume(ctx) })
		},
		"restart": func(rt *rapid.T) { *s.which(rt) = *s.actor() },
		"pause": func(rt *rapid.T) {
			time.Sleep(rapid.SampledFrom([]time.Duration{time.Second, 4 * time.Second, time.Minute}).Draw(rt, "pause"))
		},
		"": func(*rapid.T) { s.check() },
	})
}

func (s *simulation) actor() *actor {
	return &actor{client: s.open(), held: map[string]*User{}}
}

func (s *simulation) which(rt *rapid.T) *actor {
	return s.clients[rapid.IntRange(0, len(s.clients)-1).Draw(rt, "process")]
}

// withFaults runs f with a deadline, while the first calls have faults that are drawn beforehand.
func (s *simulation) withFaults(rt *rapid.T, f func(ctx context.Context)) {
	kinds := sheetstest.Kinds()
	tape := rapid.SliceOfN(rapid.SampledFrom(kinds), 0, 6).Draw(rt, "faults")
	n := 0
	s.server.SetFaults(func(sheetstest.Call) sheetstest.Fault {
		s.mu.Lock()
		defer s.mu.Unlock()
		if n++; n > len(tape) {
			return sheetstest.Fault{Delay: 50 * time.Millisecond}
		}
		return sheetstest.Fault{Kind: tape[n-1], Delay: time.Duration(n%3) * 100 * time.Millisecond}
	})
	deadline := rapid.SampledFrom([]time.Duration{5 * time.Minute, 2 * time.Second}).Draw(rt, "deadline")
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	f(ctx)
	synctest.Wait() // Until the requests that the deadline has ended are over.
	s.server.SetFaults(nil)
}

// write draws a few calls for the function of a transaction. It returns that function, which also
// works out what the transaction will do.
func (s *simulation) write(rt *rapid.T, c *actor) (*effect, func(context.Context, *tables.Tx) error) {
	type call struct{ op, key, name string }
	var calls []call
	for i := range rapid.IntRange(1, 4).Draw(rt, "calls") {
		calls = append(calls, call{
			rapid.SampledFrom([]string{"insert", "update", "delete", "update held", "delete held"}).Draw(rt, "op"),
			rapid.SampledFrom([]string{"a", "b", "c"}).Draw(rt, "key"), fmt.Sprintf("%d.%d", s.orders+1, i),
		})
	}
	fails := rapid.IntRange(0, 5).Draw(rt, "fails") == 0
	s.orders++
	e := &effect{order: s.orders, from: map[string]float64{}, to: map[string]row{}}
	return e, func(ctx context.Context, tx *tables.Tx) error {
		users := c.users.In(tx)
		for _, call := range calls {
			u, err := users.Find(ctx, call.key)
			if held := c.held[call.key]; held != nil && call.op[6:] == " held" {
				u, err = held, nil
			}
			if call.op == "insert" {
				u, err = &User{ID: call.key}, nil
			}
			if errors.Is(err, tables.ErrNotFound) {
				continue
			}
			if err != nil {
				return err
			}
			version := u.Version
			u.Name = call.name
			write := map[byte]func(context.Context, *User) error{'i': users.Insert, 'u': users.Update, 'd': users.Delete}[call.op[0]]
			if err := write(ctx, u); err != nil {
				return err
			}
			if _, again := e.from[call.key]; !again {
				e.from[call.key] = version
			}
			delete(e.to, call.key)
			if call.op[0] != 'd' {
				e.to[call.key] = row{u.Name, u.Age, e.from[call.key] + 1}
			}
			got, err := users.Find(ctx, call.key)
			if (err == nil) != (call.op[0] != 'd') || err == nil && got.Name != call.name {
				s.Errorf("the transaction does not see its %s of %s: got %+v, %v", call.op, call.key, got, err)
			}
			c.held[call.key] = u
		}
		if fails {
			return errFails
		}
		maps.DeleteFunc(e.from, func(key string, version float64) bool {
			_, stays := e.to[key]
			return version == 0 && !stays // Inserted and deleted: nothing is sent.
		})
		return c.orders.In(tx).Insert(ctx, &Order{Number: e.order})
	}
}

var errFails = errors.New("the function fails")

func (s *simulation) transact(rt *rapid.T) {
	c := s.which(rt)
	e, f := s.write(rt, c)
	crash := rapid.Bool().Draw(rt, "crash")
	began := time.Now()
	var err error
	s.withFaults(rt, func(ctx context.Context) {
		err = c.db.Transact(ctx, func(tx *tables.Tx) error { return f(ctx, tx) })
	})
	s.settle(c, e, began, err, crash)
}

// settled returns the result of a transaction when it has its verdict. That may take some time,
// because an earlier one may be claimed by a process that is gone.
func settled(err error) error {
	for {
		unsettled, open := errors.AsType[*tables.UnsettledError](err)
		if !open {
			return err
		}
		err = unsettled.Settle(context.Background())
	}
}

// settle compares the result of a transaction with the model.
func (s *simulation) settle(c *actor, e *effect, began time.Time, err error, crash bool) {
	_, open := errors.AsType[*tables.UnsettledError](err)
	switch {
	case open && crash: // Nobody will ever know more than the spreadsheet says.
		s.seen.Store("crashed", true)
		*c = *s.actor()
		s.server.DeliverLate()
		time.Sleep(12 * time.Minute)
		_, _ = s.actor().queue.Resume(context.Background())
		s.catchUp()
		if s.hasOrder(e.order) {
			s.apply(e)
		}
		return
	case open:
		s.seen.Store("unsettled", true)
		err = settled(err)
	}
	s.catchUp()
	conflict, isConflict := errors.AsType[*tables.ConflictError](err)
	verdict, _ := errors.AsType[*sheets.Error](err)
	now := s.past[len(s.past)-1].users
	switch {
	case err == nil:
		s.seen.Store("applied", true)
		s.apply(e)
		if len(e.from) > 0 { // Otherwise the cache still has the users.
			c.least = len(s.past) - 1
		}
		for key, r := range e.to {
			if got := c.held[key].Version; got != r.version {
				s.Errorf("the object of %s has version %v, its row %v", key, got, r.version)
			}
		}
	case isConflict:
		s.seen.Store("conflict", true)
		_, own := e.from[conflict.Key] // With what the transaction itself has written.
		real := func(m moment) bool { return m.users[conflict.Key].version == conflict.Row }
		if conflict.Object == conflict.Row && conflict.Row != 0 || !own && s.visible(c, began, real) < 0 {
			s.Errorf("got the conflict %+v, but the row is %+v", *conflict, now[conflict.Key])
		}
	case verdict != nil && verdict.Transaction != "": // It failed, but the row could not be found out.
		if verdict.Code != sheets.CodeConflict || e.fits(now) {
			s.Errorf("got %v, but there is no conflict", err)
		}
	case !failure.IsNotWritten(err) && !errors.Is(err, errFails) && !errors.Is(err, context.DeadlineExceeded):
		s.Errorf("got %v, which says neither that nothing was written nor that this is unsettled", err)
	default:
		s.seen.Store("refused", true)
	}
}

func (s *simulation) enqueue(rt *rapid.T) {
	c := s.which(rt)
	e, f := s.write(rt, c)
	began := time.Now()
	var err error
	s.withFaults(rt, func(ctx context.Context) {
		e.receipt, err = c.db.Enqueue(ctx, func(tx *tables.Tx) error { return f(ctx, tx) })
	})
	if err != nil {
		s.settle(c, e, began, err, false)
		return
	}
	s.seen.Store("enqueued", true)
	s.queued = append(s.queued, e)
}

// read reads everything, and expects one of the moments that the process may still see.
func (s *simulation) read(rt *rapid.T) {
	c := s.which(rt)
	users, exact := c.users, rapid.Bool().Draw(rt, "exact")
	if exact && len(s.queued) > 0 {
		users = users.AtLeast(s.queued[len(s.queued)-1].receipt)
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go func() { _ = s.clients[0].queue.Run(ctx, nil) }()
	}
	began, got := time.Now(), map[string]row{}
	for u, err := range users.All(context.Background()) {
		assert.Must(s, err)
		got[u.ID] = row{u.Name, u.Age, u.Version}
		c.held[u.ID] = u
	}
	s.catchUp()
	if exact && len(s.queued) > 0 {
		s.Errorf("the read did not wait for what it was asked to include")
	}
	if users != c.users {
		c.least = len(s.past) - 1
	}
	i := s.visible(c, began, func(m moment) bool { return maps.Equal(m.users, got) })
	if i < 0 {
		s.Errorf("read %v, want one of %+v", got, s.past[c.least:])
		return
	}
	if i < len(s.past)-1 {
		s.seen.Store("cached", true)
	}
	c.least = i
}

// visible returns the index of the first moment that a process may still see and that fits, or -1.
// A cache is up to five seconds old, and reads of the service may be three seconds late.
func (s *simulation) visible(c *actor, at time.Time, fits func(moment) bool) int {
	for i := c.least; i < len(s.past); i++ {
		if m := s.past[i]; (m.until.IsZero() || at.Sub(m.until) < 8*time.Second) && fits(m) {
			return i
		}
	}
	return -1
}

func (s *simulation) pending(rt *rapid.T) {
	c := s.which(rt)
	time.Sleep(3 * time.Second)
	for _, key := range []string{"a", "b", "c"} {
		var got, want []string
		pending, err := c.users.FindPending(context.Background(), key)
		assert.Must(s, err)
		for _, p := range pending {
			got = append(got, p.TransactionID+" "+string(p.Operation))
		}
		for _, e := range s.queued {
			from, touched := e.from[key]
			_, stays := e.to[key]
			switch {
			case !touched:
			case !stays:
				want = append(want, e.receipt.TransactionID+" delete")
			case from == 0:
				want = append(want, e.receipt.TransactionID+" insert")
			default:
				want = append(want, e.receipt.TransactionID+" update")
			}
		}
		if !slices.Equal(got, want) {
			s.Errorf("pending for %s: got %v, want %v", key, got, want)
		} else if len(want) > 0 {
			s.seen.Store("pending", true)
		}
	}
}

// race makes all processes count in the same row at once. Each success must count.
func (s *simulation) race(rt *rapid.T) {
	const key = "a"
	results := make([]error, len(s.clients))
	s.withFaults(rt, func(ctx context.Context) {
		var all sync.WaitGroup
		for i, c := range s.clients {
			all.Go(func() {
				results[i] = c.db.Transact(ctx, func(tx *tables.Tx) error {
					u, err := c.users.In(tx).Find(ctx, key)
					if err != nil {
						return err
					}
					u.Age++
					return c.users.In(tx).Update(ctx, u)
				})
			})
		}
		all.Wait()
	})
	for i, err := range results {
		results[i] = settled(err)
	}
	s.catchUp()
	for _, err := range results {
		if err == nil {
			s.seen.Store("raced", true)
			s.become(func(m *moment) {
				r := m.users[key]
				r.age, r.version = r.age+1, r.version+1
				m.users[key] = r
			})
		}
	}
}

// catchUp applies to the model what the queue has applied of the transactions that were enqueued.
func (s *simulation) catchUp() {
	s.server.DeliverLate()
	status := map[string]any{}
	for _, row := range s.server.Rows(s.id, queueTitle)[1:] {
		status[row[1].(string)] = row[4]
	}
	for len(s.queued) > 0 {
		e := s.queued[0]
		switch now := s.past[len(s.past)-1].users; status[e.receipt.TransactionID] {
		case "done":
			s.apply(e)
		case "failed":
			if e.fits(now) {
				s.Errorf("transaction %s failed without a conflict", e.receipt.TransactionID)
			}
		default:
			return
		}
		s.queued = s.queued[1:]
	}
}

func (e *effect) fits(users map[string]row) bool {
	for key, version := range e.from {
		if users[key].version != version {
			return false
		}
	}
	return true
}

// apply applies an effect to the model.
func (s *simulation) apply(e *effect) {
	if now := s.past[len(s.past)-1].users; !e.fits(now) {
		s.Errorf("transaction %d replaced the versions %v, but the rows were %v", e.order, e.from, now)
	}
	s.become(func(m *moment) {
		for key := range e.from {
			delete(m.users, key)
		}
		maps.Copy(m.users, e.to)
		m.orders[e.order] = true
	})
}

func (s *simulation) become(change func(*moment)) {
	now := &s.past[len(s.past)-1]
	now.until = time.Now()
	next := moment{users: maps.Clone(now.users), orders: maps.Clone(now.orders)}
	change(&next)
	s.past = append(s.past, next)
}

// check compares the model with the spreadsheet.
func (s *simulation) check() {
	s.catchUp()
	now, users := s.past[len(s.past)-1], map[string]row{}
	for _, cells := range s.table("Users") {
		age, _ := cells[2].(float64)
		users[cells[0].(string)] = row{cells[1].(string), int(age), cells[3].(float64)}
	}
	if !maps.Equal(users, now.users) {
		s.Errorf("users: got %v, want %v", users, now.users)
	}
	if orders := s.table("Orders"); len(orders) != len(now.orders) {
		s.Errorf("orders: got %v, want %v", orders, now.orders)
	}
}

func (s *simulation) hasOrder(number int) bool {
	return slices.ContainsFunc(s.table("Orders"), func(cells []any) bool { return fmt.Sprint(cells[0]) == strconv.Itoa(number) })
}
