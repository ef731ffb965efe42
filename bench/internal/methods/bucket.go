package methods

import (
	"context"
	"errors"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/bench/internal/bucket"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/bench/internal/virtual"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
	"github.com/goferry/goferry/outbox"
)

// Bucket measures every job on a fake bucket. One round is enough, because virtual time has no noise.
// Its program must call [ServeIfChild] first.
var Bucket = suite.Section{
	Name: "methods-bucket", Page: report.Readme, Rounds: 1, Virtual: true,
	Suites:  []suite.Suite{{Name: "memory", Title: "A bucket", Workloads: bucketWorkloads(), Start: startBucket}},
	Summary: summarize,
}

var runner = virtual.Runner[bucketRound]{Variable: "GOFERRY_BENCH_METHODS_ROUND", Run: bucketRound.run}

// ServeIfChild returns at once, unless [Bucket] has started this process. Then it prints the sample of a round, and exits.
func ServeIfChild() { runner.ServeIfChild() }

func bucketWorkloads() (all []suite.Workload) {
	for _, j := range jobs {
		all = append(all, suite.Workload{Name: j.name, Contenders: []string{plain, opened}})
	}
	return all
}

func startBucket(_ context.Context, _ string, config suite.Config) (suite.Session, error) {
	measure := func(ctx context.Context, w suite.Workload, contender string) (load.Sample, error) {
		return runner.InChild(ctx, bucketRound{Job: w.Name, Contender: contender, Quick: config.Quick})
	}
	return suite.Session{Round: measure, Close: func() error { return nil }}, nil
}

// bucketRound is one measurement.
type bucketRound struct {
	Job, Contender string
	Quick          bool
}

// bucketWindow is long enough to even out the varying latencies of the short jobs.
const bucketWindow = 3 * time.Second

// run must be called in a synctest bubble.
func (r bucketRound) run() (_ load.Sample, err error) {
	ctx := context.Background()

	remote := fakebucket.New(fakebucket.S3, 1)
	var sent atomic.Int64
	client := bucket.NewClient(func(request *http.Request) (*http.Response, error) {
		if isSweep := strings.Contains(request.URL.Query().Get("prefix"), "/pending/"); !isSweep {
			sent.Add(1)
		}
		return remote.Do(request)
	})

	l, err := openOnBucket(ctx, client, r.Contender)
	if err != nil {
		return load.Sample{}, err
	}
	defer func() { err = errors.Join(err, l.close()) }()

	t := &trial{job: jobNamed(r.Job, r.Quick), ledger: l, takeRequests: func() int { return int(sent.Swap(0)) }}
	if err := t.add(ctx, t.rows); err != nil {
		return load.Sample{}, err
	}
	return t.measure(ctx, bucketWindow)
}

func openOnBucket(ctx context.Context, client *sdk.Client, contender string) (ledger, error) {
	if contender == plain {
		return objectLedger{bucket.Objects{Client: client}}, nil
	}

	db, err := s3.Open(ctx, client, bucket.Name, s3.Config{})
	if err != nil {
		return nil, err
	}
	return openOutbox(ctx, db.Kind("accounts"), contender, func() error { return nil })
}

// objectLedger has an object for each state and for each line. A failure can leave lines without their state.
type objectLedger struct{ objects bucket.Objects }

const linesFolder = "lines/"

func stateName(key string) string    { return "states/" + key }
func lineName(key, id string) string { return linesFolder + key + "/" + id }

func (o objectLedger) lookup(ctx context.Context, key, id string) (found line, err error) {
	_, err = o.objects.Get(ctx, lineName(key, id), &found)
	return found, err
}

func (o objectLedger) state(ctx context.Context, key string) (found account, err error) {
	_, err = o.objects.Get(ctx, stateName(key), &found)
	return found, err
}

func (o objectLedger) page(ctx context.Context, key, cursor string, size int) ([]outbox.Entry[line], string, error) {
	names, next, err := o.list(ctx, lineName(key, ""), cursor, size)
	if err != nil {
		return nil, "", err
	}

	lines := make([]outbox.Entry[line], len(names))
	return lines, next, forEach(names, func(i int, name string) error {
		lines[i].ID = path.Base(name)
		_, err := o.objects.Get(ctx, name, &lines[i].Row)
		return err
	})
}

// expire tells the age of a line from its name, as a real program would from the time in the listing.
func (o objectLedger) expire(ctx context.Context, last int) (removed int, err error) {
	const longestListing = 1000

	var old []string
	for cursor, more := "", true; more; more = cursor != "" {
		var names []string
		names, cursor, err = o.list(ctx, linesFolder, cursor, longestListing)
		if err != nil {
			return 0, err
		}

		for _, name := range names {
			if path.Base(name) <= idOf(last) {
				old = append(old, name)
			}
		}
	}

	return len(old), forEach(old, func(_ int, name string) error {
		_, err := o.objects.Client.DeleteObject(ctx, &sdk.DeleteObjectInput{Bucket: aws.String(bucket.Name), Key: &name})
		return err
	})
}

func (o objectLedger) submit(ctx context.Context, deposits []deposit, _ bool) ([]line, error) {
	keys := keysOf(deposits)
	states, etags := make([]account, len(keys)), make([]string, len(keys))
	err := forEach(keys, func(i int, key string) (err error) {
		etags[i], err = o.objects.Get(ctx, stateName(key), &states[i])
		return err
	})
	if err != nil {
		return nil, err
	}

	accounts := map[string]account{}
	for i, key := range keys {
		accounts[key] = states[i]
	}
	lines := bookAll(accounts, deposits)

	err = forEach(deposits, func(i int, d deposit) error {
		_, err := o.objects.Put(ctx, lineName(d.Account, d.ID), "", lines[i])
		return err
	})
	if err != nil {
		return nil, err
	}

	return lines, forEach(keys, func(i int, key string) error {
		_, err := o.objects.Put(ctx, stateName(key), etags[i], accounts[key])
		return err
	})
}

func (objectLedger) close() error { return nil }

func (o objectLedger) list(ctx context.Context, prefix, cursor string, size int) (names []string, next string, err error) {
	request := &sdk.ListObjectsV2Input{Bucket: aws.String(bucket.Name), Prefix: &prefix, MaxKeys: aws.Int32(int32(size))}
	if cursor != "" {
		request.ContinuationToken = &cursor
	}

	reply, err := o.objects.Client.ListObjectsV2(ctx, request)
	if err != nil {
		return nil, "", err
	}
	for _, object := range reply.Contents {
		names = append(names, *object.Key)
	}
	return names, aws.ToString(reply.NextContinuationToken), nil
}

// requestsAtOnce is as many as package s3 sends.
const requestsAtOnce = 32

func forEach[T any](items []T, do func(int, T) error) error {
	var calls errgroup.Group
	calls.SetLimit(requestsAtOnce)

	for i, item := range items {
		calls.Go(func() error { return do(i, item) })
	}
	return calls.Wait()
}
