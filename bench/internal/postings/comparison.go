package postings

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/schedule"
)

const (
	ours           = "goferry" // The contender that is compared with the peers.
	idle           = "idle"    // The workload without requests.
	idleStatements = "idle statements/s"

	// RepeatedDeliveries names the count of side effects that a round delivered again.
	RepeatedDeliveries = "repeated deliveries"
)

// comparison measures goferry and its peers on one server.
type comparison struct {
	peers     map[string]Peer
	workloads map[string]workload

	// The remaining fields describe the latest run.
	run     run
	db      pg
	version string        // Of PostgreSQL.
	idle    []load.Sample // In the order of the contenders.
}

// Peers returns the section that compares goferry with other libraries. Each posting also has a side effect.
func Peers(peers ...Peer) suite.Section {
	c := &comparison{peers: map[string]Peer{}, workloads: map[string]workload{}}
	names := []string{ours}
	for _, peer := range peers {
		c.peers[peer.Name] = peer
		names = append(names, peer.Name)
	}

	s := suite.Suite{Name: onPostgres.name, Title: onPostgres.title, Start: c.start}
	for _, w := range remoteThenLocal(uniform, hot, single) {
		w.drained = true
		c.workloads[w.name] = w
		s.Workloads = append(s.Workloads, suite.Workload{Name: w.name, Contenders: names})
	}
	s.Workloads = append(s.Workloads, suite.Workload{Name: idle, Contenders: names})

	return suite.Section{
		Name:    "peers",
		Suites:  []suite.Suite{s},
		Rounds:  3,
		Window:  load.Window{Warm: warm, Measure: 3 * time.Second},
		Summary: c.summarize,
		Chart:   drawChart,
	}
}

func (c *comparison) start(ctx context.Context, dir string, config suite.Config) (suite.Session, error) {
	r := newRun(config, 50_000)

	// Autovacuum would clean up after one contender in the round of another.
	var err error
	r.server, err = startPostgresWith(ctx, dir, r.accounts, append(slices.Clip(roomy), "autovacuum = off")...)
	if err != nil {
		return suite.Session{}, err
	}
	r.contenders = []contender{c.contender(ours, newEffects(), false)} // Only goferry posts its opening balances.
	c.run, c.db, c.idle = r, pg{r.admin}, nil

	err = c.db.QueryRow(ctx, "SELECT split_part(current_setting('server_version'), ' ', 1)").Scan(&c.version)
	if err != nil {
		return suite.Session{}, errors.Join(err, r.close())
	}
	return suite.Session{Round: c.round, Close: func() error { return errors.Join(r.verify(ctx), r.close()) }}, nil
}

func schemaOf(contender string) string {
	if contender == ours {
		return "service"
	}
	return strings.ToLower(contender)
}

// contender returns goferry or a peer, with e as the destination of its side effects.
//
// goferry has settled when its checkpoints are written, and a peer already at its last side effect. River
// records completions on a timer, which would count for too much of a short round.
func (c *comparison) contender(name string, e *effects, defaultPolling bool) contender {
	return contender{name, schemaOf(name), func(ctx context.Context, cl *client) (p process, err error) {
		cl.onClose(func() error { return e.wait(ctx) }) // A wrong side effect may come last.
		if name == ours {
			p, err = c.db.feature(name, cl.data, delivering(e)).open(ctx, cl)
		} else {
			p, err = c.db.openPeer(ctx, cl, c.peers[name], Environment{Deliver: e.deliver, DefaultPolling: defaultPolling})
		}
		return e.watch(p), err
	}}
}

// delivering defines a service with the statement and the side effect.
func delivering(e *effects) definition {
	return define(statementView("statement", pgQueue), goferry.Subscription("effect", func(_ context.Context, entry goferry.Entry[line]) error {
		for _, r := range rowsOf(entry) {
			e.deliver(r.posting)
		}
		return nil
	}))
}

func (c *comparison) round(ctx context.Context, w suite.Workload, name string) (load.Sample, error) {
	for _, each := range w.Contenders {
		if err := c.seed(ctx, each); err != nil {
			return load.Sample{}, err
		}
	}
	if w.Name == idle {
		return c.idleRound(ctx, w.Contenders, name)
	}

	if err := c.db.vacuum(ctx, schemaOf(name)); err != nil {
		return load.Sample{}, err
	}
	return c.drive(ctx, c.workloads[w.Name], name)
}

// seed gives a contender its opening balances, unless it has them. A peer then runs a round that does not
// count, because the plans for empty tables would slow its first one.
func (c *comparison) seed(ctx context.Context, name string) error {
	schema := schemaOf(name)
	switch {
	case c.run.acked[schema] != nil:
		return nil
	case name == ours:
		return c.run.seed(ctx, ours)
	}

	opened, err := c.db.createPeerTables(ctx, c.peers[name], schema)
	if err != nil {
		return err
	}
	c.run.acked[schema] = opened

	_, err = c.drive(ctx, c.workloads[uniform.name], name)
	return err
}

func (c *comparison) drive(ctx context.Context, w workload, name string) (s load.Sample, err error) {
	e := newEffects()
	err = c.contender(name, e, false).with(ctx, w, func(cl *client, p []process) (err error) {
		s, err = c.run.drive(ctx, w, cl, p)
		return err
	})
	if err == nil {
		s.Counts[RepeatedDeliveries] = float64(e.repeated())
	}
	return s, err
}

// idleRound measures only on its first call, and then all contenders at once. The counts need a long
// window, but hardly vary, and idle contenders do not disturb each other.
func (c *comparison) idleRound(ctx context.Context, names []string, name string) (load.Sample, error) {
	var all errgroup.Group
	if c.idle == nil {
		c.idle = make([]load.Sample, len(names))
		for i, each := range names {
			all.Go(func() (err error) {
				c.idle[i], err = c.countIdle(ctx, each)
				return err
			})
		}
	}

	err := all.Wait()
	return c.idle[slices.Index(names, name)], err
}

// countIdle lets a contender start up for one window, and counts its statements for five.
func (c *comparison) countIdle(ctx context.Context, name string) (_ load.Sample, err error) {
	var sent statements
	cl := &client{data: schemaOf(name), conns: poolSize, tracer: &sent}
	defer func() { err = errors.Join(err, cl.close()) }()
	if _, err := c.contender(name, newEffects(), true).open(ctx, cl); err != nil {
		return load.Sample{}, err
	}

	errWarm := schedule.Sleep(ctx, c.run.window.Measure)
	sent.Store(0)
	window := 5 * c.run.window.Measure
	errWindow := schedule.Sleep(ctx, window)

	return load.Sample{Counts: map[string]float64{idleStatements: float64(sent.Load()) / window.Seconds()}}, cmp.Or(errWarm, errWindow)
}
