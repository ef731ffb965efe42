// Jobqueue keeps a job queue in one object of an S3 bucket, which any number of processes may share. It pushes two jobs,
// and then works until the queue has none left. queue.go has the rules, and docs/s3.md describes the store.
//
//	go run . BUCKET
//
// The bucket must exist. The region and the credentials come from the SDK's usual environment, such as AWS_PROFILE. For a
// server other than AWS, also set AWS_ENDPOINT_URL.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/schedule"
)

type (
	store  = backends.Store[string, queue]
	record = backends.Record[queue]
	queues = ferry.Ferry[string, request, answer]
)

var (
	// Of the processes that write a queue at once, all but one get a conflict. Their pauses do not grow, or the one that
	// has lost most often would try least often.
	retry  = schedule.Spaced(60*time.Millisecond).JitteredBetween(0, 1).And(schedule.Recurs(100))
	commit = fold.New[*backends.Error](func(r request) string { return r.ID }, store.Read, step, store.Commit, retry)

	// Workers submit again as soon as they are answered, so a batch should wait for them, even after a second of conflicts.
	lanes = ferry.Config{Values: ferry.NoValues, GatherBelow: 5 * time.Second}
)

// step does not use backends.Step, which would mark the record as pending for a view.
func step(stored record, r request) (next record, a answer, changed bool) {
	stored.Body, a, changed = apply(stored.Body, r)
	return stored, a, changed
}

func noView(queue) struct{} { return struct{}{} }

func storeIn(db *s3.DB) store { return durable.New[string](db.Kind("queues"), noView) }

func open(s store, lanes ferry.Config) *queues {
	return ferry.PerKey(lanes, func(r request) string { return r.Queue }, commit.Provide(s).Call)
}

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: jobqueue BUCKET")
		os.Exit(2)
	}

	if err := run(context.Background(), os.Args[1], os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func newClient(ctx context.Context) (*sdk.Client, error) {
	// The SDK keeps only 10 idle connections, so most batches of a busy program would have to open one.
	transport := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.MaxIdleConns, t.MaxIdleConnsPerHost = 256, 256
	})

	settings, err := config.LoadDefaultConfig(ctx, config.WithHTTPClient(transport))
	if err != nil {
		return nil, err
	}

	// Servers other than AWS rarely have a host name for each bucket.
	return sdk.NewFromConfig(settings, func(o *sdk.Options) { o.UsePathStyle = o.BaseEndpoint != nil }), nil
}

func run(ctx context.Context, bucket string, out io.Writer) error {
	client, err := newClient(ctx)
	if err != nil {
		return err
	}

	db, err := s3.Open(ctx, client, bucket, s3.Config{})
	if err != nil {
		return err
	}

	jobs := open(storeIn(db), lanes)
	defer jobs.Close(ctx)

	toAnn := request{ID: rand.Text(), Action: push, Payload: "write to Ann"}
	toBob := request{ID: rand.Text(), Action: push, Payload: "write to Bob"}
	for _, r := range []request{toAnn, toBob, toAnn} {
		pushed, err := send(ctx, jobs, r)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "pushed job %d: %s\n", pushed.Job, r.Payload) // Ann's job has the same number both times.
	}

	return work(ctx, jobs, out)
}

// work returns when no job is free. If it dies, another worker gets its job when the lease ends, so a job may run twice.
func work(ctx context.Context, jobs *queues, out io.Writer) error {
	for {
		lease := rand.Text()
		claimed, err := send(ctx, jobs, request{ID: lease, Action: claim})
		if err != nil || !claimed.OK {
			return err
		}
		fmt.Fprintf(out, "claimed job %d: %s\n", claimed.Job, claimed.Payload)

		// A long job sends a heartbeat every ten seconds, and stops if one is not OK.
		for _, next := range []action{heartbeat, ack} {
			a, err := send(ctx, jobs, request{ID: rand.Text(), Action: next, Lease: lease})
			if err != nil {
				return err
			}
			fmt.Fprintf(out, "  %s: %v\n", next, a.OK)
		}
	}
}

const queueName = "mail"

// send submits r to this program's queue. After an error, r may or may not have been applied.
func send(ctx context.Context, jobs *queues, r request) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	r.Queue, r.Now = queueName, time.Now().UTC()
	return jobs.Submit(ctx, r)
}
