package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/dbos-inc/dbos-transact-golang/dbos"

	"github.com/goferry/goferry/bench/internal/postings"
)

// dbosPeer runs a workflow for each posting, whose ID is the idempotency key. DBOS connects to its vendor
// only for Conductor and for enterprise features, and this program neither links nor enables them.
var dbosPeer = postings.Peer{
	Name:         "DBOS",
	Module:       "github.com/dbos-inc/dbos-transact-golang",
	Deduplicates: true,
	Listeners:    1,
	Unrecorded:   `SELECT EXISTS (SELECT FROM dbos.workflow_status WHERE status <> 'SUCCESS')`,
	Start:        startDBOS,
}

// workflows makes postings with DBOS. As with the other contenders, a caller does not wait for the side
// effect. The workflow hands it the result in memory, which is cheaper than a durable event.
type workflows struct {
	root     dbos.Context
	source   *dbos.DataSource
	deliver  func(postings.Posting)
	callers  sync.Map       // From a posting to the channel on which its caller waits.
	awaiting sync.WaitGroup // The goroutines that wait for the end of a workflow.
}

type outcome struct {
	result postings.Result
	err    error
}

func startDBOS(ctx context.Context, env postings.Environment) (postings.Instance, error) {
	root, err := dbos.NewContext(ctx, dbos.Config{AppName: "postings", ApplicationVersion: "1", SystemDBPool: env.Pool, Logger: logger})
	if err != nil {
		return postings.Instance{}, err
	}
	w := &workflows{root: root, deliver: env.Deliver}

	// On the pool of the system database, a transaction and its checkpoint share one commit.
	if w.source, err = dbos.NewDataSource(root, env.Pool); err != nil {
		return postings.Instance{}, errors.Join(err, w.stop())
	}
	dbos.RegisterWorkflow(root, w.workflow)
	return postings.Instance{Post: w.post, Stop: w.stop}, dbos.Launch(root)
}

func (w *workflows) stop() error {
	defer w.awaiting.Wait()
	return dbos.Shutdown(w.root, time.Minute)
}

func (w *workflows) post(_ context.Context, p postings.Posting) (postings.Result, error) {
	outcomes := make(chan outcome, 2)
	w.callers.Store(p, outcomes)
	defer w.callers.Delete(p)

	handle, err := dbos.RunWorkflow(w.root, w.workflow, p, dbos.WithWorkflowID(p.Account+"/"+p.ID))
	if err != nil {
		return postings.Result{}, err
	}

	// This answers a duplicate or a failure. Only the handle of a duplicate polls.
	w.awaiting.Go(func() {
		result, err := handle.GetResult(dbos.WithHandlePollingInterval(5 * time.Millisecond))
		outcomes <- outcome{result, err}
	})

	first := <-outcomes
	return first.result, first.err
}

func (w *workflows) workflow(ctx dbos.Context, p postings.Posting) (postings.Result, error) {
	result, err := dbos.RunAsTransaction(ctx, w.source, func(ctx context.Context, tx dbos.Tx) (r postings.Result, err error) {
		err = tx.QueryRow(ctx, postings.PostSQL, p.Account, p.ID, p.Amount).Scan(&r.Pos, &r.Balance)
		if errors.Is(err, dbos.ErrNoRows) { // An overdraft.
			err = nil
		}
		return r, err
	}, dbos.WithStepName("post"))
	if err != nil || result == (postings.Result{}) {
		return result, err
	}

	if caller, waiting := w.callers.LoadAndDelete(p); waiting {
		caller.(chan outcome) <- outcome{result: result}
	}

	_, err = dbos.RunAsStep(ctx, func(context.Context) (bool, error) {
		w.deliver(p)
		return true, nil
	}, dbos.WithStepName("deliver"))
	return result, err
}
