package sheetstest

import (
	"time"
)

// Op is a method of the service.
type Op string

// The methods that are modelled.
const (
	OpCreate            Op = "spreadsheets.create"
	OpGet               Op = "spreadsheets.get"
	OpBatchUpdate       Op = "spreadsheets.batchUpdate"
	OpValuesGet         Op = "spreadsheets.values.get"
	OpValuesBatchGet    Op = "spreadsheets.values.batchGet"
	OpValuesAppend      Op = "spreadsheets.values.append"
	OpValuesUpdate      Op = "spreadsheets.values.update"
	OpValuesBatchUpdate Op = "spreadsheets.values.batchUpdate"
	OpValuesClear       Op = "spreadsheets.values.clear"
	OpValuesBatchClear  Op = "spreadsheets.values.batchClear"
	OpMetadataGet       Op = "spreadsheets.developerMetadata.get"
	OpMetadataSearch    Op = "spreadsheets.developerMetadata.search"
)

// Call describes a call to the function that decides its fault.
type Call struct {
	Op            Op
	N             int    // The Nth call of this Op since [New], from 1.
	SpreadsheetID string // Empty for OpCreate.
	Write         bool
	Body          []byte // The JSON body, not to be changed. Empty for a GET.
	_             struct{}
}

// Fault says what goes wrong with one call. The zero value is no fault. The parts happen in this
// order: Delay, Before, Kind.
type Fault struct {
	// Kind is the failure.
	Kind Kind

	// Delay is slept first. It follows synctest's virtual clock.
	Delay time.Duration

	// Before runs after the request arrives and before anything is applied. Use it for manual edits
	// between a read and a write. It may call the server.
	Before func()

	// Stale makes a read return the spreadsheet as it was that many commits ago, at most as old as
	// the last 64 versions. An append picks its row from that version.
	Stale int

	_ struct{}
}

// Kind is a way for a call to fail.
type Kind string

const (
	// None is no failure.
	None Kind = ""
	// TooManyRequests replies with a 429. Under [P2] the write is applied nevertheless.
	TooManyRequests Kind = "too many requests"
	// Internal replies with a 500 and applies nothing.
	Internal Kind = "internal"
	// Unavailable replies with a 503 and applies nothing.
	Unavailable Kind = "unavailable"
	// BadGateway replies with a 502 and an HTML page, and applies nothing.
	BadGateway Kind = "bad gateway"
	// Unauthenticated replies with a 401 and applies nothing.
	Unauthenticated Kind = "unauthenticated"
	// Forbidden replies with a 403 and applies nothing.
	Forbidden Kind = "forbidden"
	// Late replies with a 503, and the write is applied just before the next one that reaches the
	// spreadsheet, or by [Server.DeliverLate]. On a read it is Unavailable.
	Late Kind = "late"
	// CutAnswer applies the call and drops the connection instead of replying.
	CutAnswer Kind = "cut answer"
	// TruncatedAnswer applies the call and sends the first half of the response.
	TruncatedAnswer Kind = "truncated answer"
	// JunkAnswer applies the call and replies with a 200 and an HTML page.
	JunkAnswer Kind = "junk answer"
	// HangUnapplied never replies: the call ends with its context. Nothing is applied.
	HangUnapplied Kind = "hang unapplied"
	// HangApplied applies the call and never replies: the call ends with its context.
	HangApplied Kind = "hang applied"
)

// Mistakes in the setup, as users of the live service report them. They apply nothing.
const (
	// APIDisabled replies with the 403 of a project that has not enabled the Sheets API.
	APIDisabled Kind = "API disabled"
	// WrongScope replies with the 403 of a token without the spreadsheets scope.
	WrongScope Kind = "wrong scope"
	// OfficeFile replies with the 400 of an uploaded xlsx file.
	OfficeFile Kind = "Office file"
)

// Kinds lists every kind except the mistakes in the setup, None first, for tests that draw one.
func Kinds() []Kind {
	return []Kind{
		None, TooManyRequests, Internal, Unavailable, BadGateway, Unauthenticated, Forbidden, Late,
		CutAnswer, TruncatedAnswer, JunkAnswer, HangUnapplied, HangApplied,
	}
}

// SetFaults makes f decide the fault of every call that no [Server.Inject] is meant for; nil means
// no faults. It replaces Options.Faults. The server holds no lock while f runs, and concurrent
// calls run it concurrently.
func (s *Server) SetFaults(f func(Call) Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = f
}

// Inject puts a fault on one call: the nth call of op from now on, where 1 is the next.
func (s *Server) Inject(op Op, nth int, f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.injected[op] == nil {
		s.injected[op] = map[int]Fault{}
	}
	s.injected[op][s.calls[op]+nth] = f
}

// fault decides what happens to a call.
func (s *Server) fault(c Call) Fault {
	s.mu.Lock()
	f, ok := s.injected[c.Op][c.N]
	delete(s.injected[c.Op], c.N)
	decide := s.faults
	s.mu.Unlock()
	if ok || decide == nil {
		return f
	}
	return decide(c)
}

// DeliverLate applies every late write now, in the order in which they came, and returns how many
// of them took effect.
func (s *Server) DeliverLate() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.deliver(func(change) bool { return true })
}

// deliver applies the late writes that are due. The mutex is held.
func (s *Server) deliver(due func(change) bool) int {
	applied := 0
	var rest []change
	for _, c := range s.late {
		if !due(c) {
			rest = append(rest, c)
		} else if _, err := s.apply(c); err == nil {
			applied++
		}
	}
	s.late = rest
	return applied
}
