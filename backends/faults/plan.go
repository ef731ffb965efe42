package faults

import (
	"fmt"
	"time"
)

// Op is an operation of a store. It has the same name in [backends.Error].
type Op string

// The operations of stores.
const (
	Read    Op = "read"
	List    Op = "list"
	Missing Op = "missing"
	Commit  Op = "commit"
	Project Op = "project"
	Put     Op = "put"
	Clear   Op = "clear"
)

// allOps has all operations. Their random numbers depend on their places in it.
var allOps = []Op{Read, List, Missing, Commit, Project, Put, Clear}

// Plan says which operations have which faults. The zero Plan has none, and is of use with the
// methods of [Faults].
type Plan struct {
	// Seed determines the random numbers. With the same seed the n-th commit always has the same
	// faults, whatever other operations are called. If one rate is changed, the faults of the
	// others stay where they were. 0 is a seed like any other.
	Seed uint64
	// ByTime derives the random numbers of a call from Seed, its operation, its key and the time since
	// [New]. In a synctest bubble, [Rate].P and latencies then do not depend on the order in which
	// concurrent callers run. Set a latency too, or an immediate retry meets the same fault. Default false.
	ByTime bool

	// The faults of each operation. For Put, each row has a fault of its own.
	Read, List, Missing, Commit, Project, Put, Clear Mix

	// LateBy bounds how late a late write is, in calls: it is carried out just before one of the
	// next LateBy calls, which is chosen at random. If that call fails because of an outage or a
	// crash, the write waits for the first that does not. Default 8. If LateBy is negative, only
	// [Faults.Land] carries out late writes.
	LateBy int

	// Hook is called, unless it is nil, for each call and each row of a put before it is carried
	// out, and for each late write when it is carried out. It runs in the goroutine of the call, so
	// several may run at once.
	Hook func(Event)

	_ struct{}
}

// Mix has the faults of one operation. If several of Throttle, Lost and Late hit the same call, it
// has the first of them. Calls that an outage or a crash refuses are not counted.
type Mix struct {
	// Throttle says which calls are refused. Nothing is written, and the error is a
	// [backends.ErrRefused].
	Throttle Rate
	// Lost says which calls are carried out, but lose their reply. The error is a
	// [backends.ErrUnknown]. A listing yields the error after at most seven keys, and ends.
	Lost Rate
	// Late says which writes are delayed until just before a later call. The error is a
	// [backends.ErrUnknown]. The store still checks the delayed write's fence, and its result is
	// discarded. Cancellation does not stop it. Only writes can be late.
	Late Rate
	// Latency is how long a call takes. The store carries it out at a random moment of that time.
	// If the context ends in between, the call fails at once with a [backends.ErrUnknown], whether
	// it was carried out or not.
	Latency Latency
	// Outages are the times in which calls are refused, counted from [New].
	Outages []Window
	// CrashAfter is the number of the call after which the process crashes, as by [Faults.Crash].
	// Calls are counted from 1, and rows instead of calls for Put. If CrashAfter is 0 there is no
	// such crash.
	CrashAfter int

	_ struct{}
}

// Rate says which calls have a fault: those that N and M count, and those that P chooses at random.
// The zero Rate chooses none.
type Rate struct {
	// N of every M calls of the operation have the fault, evenly spread. With 1 of 9 these are the
	// ninth, the eighteenth, and so on.
	N, M int
	// P is the probability with which a call has the fault, from 0 to 1.
	P float64
}

// Latency is a random time between Min and Max, all with the same probability. If they are equal it
// is always that time.
type Latency struct{ Min, Max time.Duration }

// Window is the time that begins with From and ends just before To.
type Window struct{ From, To time.Duration }

// Event says what happens to one call, or to one row of a put.
type Event struct {
	// Op and Key are the operation and the key of the call. Key is nil for a listing.
	Op  Op
	Key any
	// Fault is the fault of the call, which is one of the errors of this package, or nil.
	Fault error
	// Landed is true if a late write is carried out now. There was an event before, when it was
	// called.
	Landed bool
}

func (p Plan) mixOf(op Op) Mix {
	return map[Op]Mix{
		Read: p.Read, List: p.List, Missing: p.Missing,
		Commit: p.Commit, Project: p.Project, Put: p.Put, Clear: p.Clear,
	}[op]
}

func (p Plan) mustBeValid() {
	p.Read.mustBeValid("Read", false)
	p.List.mustBeValid("List", false)
	p.Missing.mustBeValid("Missing", false)
	p.Commit.mustBeValid("Commit", true)
	p.Project.mustBeValid("Project", true)
	p.Put.mustBeValid("Put", true)
	p.Clear.mustBeValid("Clear", true)
}

func (m Mix) mustBeValid(op string, writes bool) {
	must := func(ok bool, field, rule string) {
		if !ok {
			panic(fmt.Sprintf("faults: Plan.%s.%s: %s", op, field, rule))
		}
	}
	for field, rate := range map[string]Rate{"Throttle": m.Throttle, "Lost": m.Lost, "Late": m.Late} {
		must(rate.N >= 0 && rate.N <= rate.M, field, "N is not between 0 and M")
		must(rate.P >= 0 && rate.P <= 1, field, "P is not between 0 and 1")
	}
	must(writes || m.Late == Rate{}, "Late", "only writes can be late")
	must(m.Latency.Min >= 0 && m.Latency.Min <= m.Latency.Max, "Latency", "Min is not between 0 and Max")
	must(m.CrashAfter >= 0, "CrashAfter", "is negative")
	for _, w := range m.Outages {
		must(w.From >= 0 && w.From < w.To, "Outages", "From is not between 0 and To")
	}
}
