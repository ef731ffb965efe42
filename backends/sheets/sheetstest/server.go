package sheetstest

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/api/option"
	"google.golang.org/api/sheets/v4"
)

// Options configure a [Server]. The zero value is a strict server without quota or faults.
type Options struct {
	// Profile picks the behaviour that the service does not document. Default P1.
	Profile Profile

	// TB, if set, fails the test on a request that the server does not model. It may be a
	// *testing.T, *testing.B or *rapid.T. Without it such a request only gets a 400, and
	// [Server.Unsupported] lists it.
	TB interface {
		Errorf(format string, args ...any)
	}

	// MaxCells limits the cells of one spreadsheet, blank ones included. Default 10,000,000, which is
	// the service's earlier limit. Set 20,000,000 for today's.
	MaxCells int64

	// Quota allows 60 reads and 60 writes per minute, in virtual time under synctest. Further calls
	// get a 429. Default off.
	Quota bool

	// RacingIDs lets a batch create a metadata ID that another batch created after this one arrived,
	// that is during its [Fault].Delay or Before, or while it was [Late]. Both are applied. The
	// service is reported to treat sheet titles in that way. Default off.
	RacingIDs bool

	// Account is the email address of the client. If it is set, the editors of a protected range
	// must include it, and default to it. A service account, whose address ends in
	// gserviceaccount.com, cannot create spreadsheets. Default none: neither rule applies.
	Account string

	// Faults decides what goes wrong with a call; see [Server.SetFaults].
	Faults func(Call) Fault

	_ struct{}
}

// Server is an in-memory Google Sheets service. Create it with [New]. All its methods may be called
// at once from many goroutines.
type Server struct {
	traits   traits
	tb       interface{ Errorf(string, ...any) }
	maxCells int64
	quotaOn  bool
	account  string
	ids      atomic.Uint32

	mu       sync.Mutex // Never held while a fault sleeps or a hook runs.
	faults   func(Call) Fault
	shelves  map[string]*shelf
	late     []change
	injected map[Op]map[int]Fault
	stats    map[Op]Stat
	calls    map[Op]int
	quota    quota
	unknown  []string
}

// New returns an empty server. It panics on an unknown profile.
func New(opts Options) *Server {
	s := &Server{
		traits:   opts.Profile.traits(),
		tb:       opts.TB,
		maxCells: opts.MaxCells,
		quotaOn:  opts.Quota,
		account:  opts.Account,
		faults:   opts.Faults,
		shelves:  map[string]*shelf{},
		injected: map[Op]map[int]Fault{},
		stats:    map[Op]Stat{},
		calls:    map[Op]int{},
	}
	s.traits.racingIDs = opts.RacingIDs
	if s.maxCells == 0 {
		s.maxCells = defaultMaxCells
	}
	return s
}

// unsupported records a request that the service would do and this server cannot.
func (s *Server) unsupported(what string) {
	s.mu.Lock()
	s.unknown = append(s.unknown, what)
	s.mu.Unlock()
	if s.tb != nil {
		s.tb.Errorf("sheetstest: %s is not modelled", what)
	}
}

// Client returns an HTTP client whose requests reach the server without a socket or a goroutine, in
// the caller's goroutine and under its context.
func (s *Server) Client() *http.Client { return &http.Client{Transport: transport{s}} }

// Service returns the Google client on top of [Server.Client].
func (s *Server) Service(ctx context.Context) (*sheets.Service, error) {
	return sheets.NewService(ctx, option.WithHTTPClient(s.Client()))
}

// Listen serves on a free local port. The returned function closes the port and waits for calls in
// flight.
func (s *Server) Listen() (url string, shut func(), err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, fmt.Errorf("sheetstest: %w", err)
	}
	web := &httptest.Server{Listener: l, Config: &http.Server{Handler: s}}
	web.Start()
	return web.URL, func() {
		web.CloseClientConnections() // Ends the contexts of hanging calls.
		web.Close()
	}, nil
}

// Create makes a spreadsheet with one tab, "Sheet1" with id 0, and returns its id.
func (s *Server) Create(title string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := &book{id: s.nextBookID(), title: title, tabs: []*tab{newTab(0, "Sheet1")}}
	s.publish(b)
	return b.id
}

// Copy copies a spreadsheet with its tabs, IDs and metadata, as Drive does, and returns the copy's
// ID.
func (s *Server) Copy(spreadsheetID string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sh := s.shelves[spreadsheetID]
	if sh == nil {
		return "", fmt.Errorf("sheetstest: copy %q: no such spreadsheet", spreadsheetID)
	}
	b := *sh.newest()
	b.id, b.title = s.nextBookID(), "Copy of "+b.title
	s.publish(&b)
	return b.id, nil
}

// random returns ids that look drawn and repeat from run to run.
func (s *Server) random() int64 { return int64(s.ids.Add(1)*2_654_435_761>>1 | 1) }

// Stat counts the calls of one operation.
type Stat struct {
	Calls int
	// Sent and Received are the bytes of the request and response bodies.
	Sent, Received int64
}

// Stats returns the counts since the server was made or [Server.ResetStats] was called. Calls that
// failed count too.
func (s *Server) Stats() map[Op]Stat {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.stats)
}

// ResetStats sets the counts of [Server.Stats] to zero.
func (s *Server) ResetStats() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.stats)
}

// Unsupported lists the requests that the server rejected because it does not model them.
func (s *Server) Unsupported() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.unknown)
}
