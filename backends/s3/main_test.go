package s3_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"go.uber.org/goleak"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
	"github.com/goferry/goferry/internal/testenv/seaweed"
	"github.com/goferry/goferry/outbox"
)

func TestMain(m *testing.M) {
	if role, isChild := os.LookupEnv(payerVariable); isChild {
		flag.Parse()
		fmt.Fprintln(os.Stderr, payForever(role))
		os.Exit(1)
	}

	// Each step of a model makes a dozen requests. The command line can raise this.
	assert.PanicOn(flag.Set("rapid.checks", "10"))

	goleak.VerifyTestMain(runner(func() int {
		code := m.Run()

		network.CloseIdleConnections()
		if started != nil {
			assert.PanicOn(started.stop())
		}
		return code
	}))
}

type runner func() int

func (r runner) Run() int { return r() }

// newClient leaves the SDK's retries on, as a user does.
func newClient(endpoint string, transport sdk.HTTPClient) *sdk.Client {
	return sdk.New(sdk.Options{
		Region:       "us-east-1",
		BaseEndpoint: &endpoint,
		UsePathStyle: true,
		HTTPClient:   transport,
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: seaweed.AccessKey, SecretAccessKey: seaweed.SecretKey}, nil
		}),
	})
}

func fakeClient(transport fakebucket.Func) *sdk.Client {
	return newClient(fakebucket.Endpoint, transport)
}

// newFake returns a bucket with S3's latencies, for a test in virtual time.
func newFake() *fakebucket.Bucket { return fakebucket.New(fakebucket.S3, 1) }

func newInstantFake() *fakebucket.Bucket { return fakebucket.New(fakebucket.Latency{}, 1) }

func newPrefix() s3.Config { return s3.Config{Prefix: rand.Text()} }

func open(t *testing.T, client *sdk.Client, config s3.Config) *s3.DB {
	t.Helper()
	db, err := s3.Open(t.Context(), client, plainBucket, config)
	assert.Must(t, err)
	return db
}

// Sizes of segments.
const (
	everyWrite = 1
	fewRows    = 80
	realSize   = 64 << 10
)

// process returns a handle with empty caches on the default prefix. It sends no request.
func process(transport fakebucket.Func, segmentBytes int) *s3.DB {
	db := assert.Value(s3.Unchecked(fakeClient(transport), plainBucket, s3.Config{Timeout: time.Second}))
	return db.WithSegmentsOf(segmentBytes)
}

// kindOn returns the kind "test" of a new [process].
func kindOn(transport fakebucket.Func, segmentBytes int) outboxtest.ThroughEngine {
	return process(transport, segmentBytes).Kind("test").(outboxtest.ThroughEngine)
}

func fenceOf(t *testing.T, engine durable.Engine, key string) backends.Fence {
	t.Helper()
	record, err := engine.Read(t.Context(), key)
	assert.Must(t, err)
	return record.Fence
}

// idOf is no prefix of another ID.
func idOf(prefix string, n int) string { return fmt.Sprint(prefix, n, ".") }

// fill commits batches of rows to the key "k". The body of each is its number, from 0.
func fill(t *testing.T, engine outboxtest.ThroughEngine, prefix string, batches, size int) (ids []string) {
	t.Helper()
	fence := fenceOf(t, engine, "k")

	for range batches {
		rows := make([]durable.StoredRow, size)
		for i := range rows {
			rows[i] = durable.StoredRow{ID: idOf(prefix, len(ids)), Body: fmt.Append(nil, len(ids))}
			ids = append(ids, rows[i].ID)
		}

		var err error
		fence, err = engine.CommitWithRows(t.Context(), "k", fence, []byte(`{"version":1,"state":0}`), rows)
		assert.Must(t, err)
	}
	return ids
}

// expireBelow removes the rows whose number is below limit.
func expireBelow(ctx context.Context, engine durable.Engine, limit int) (int, error) {
	return outbox.OnEngine[int](engine).Expire(ctx, func(_ string, entry outbox.Entry[int]) bool { return entry.Row < limit })
}

// holding returns the objects that have text in their name or in any version.
func holding(bucket *fakebucket.Bucket, text string) (names []string) {
	for name, versions := range bucket.Versions() {
		if strings.Contains(name, text) || bytes.Contains(bytes.Join(versions, nil), []byte(text)) {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	return names
}

// counter gives each ID of a key the next number, from 1.
type counter struct {
	*outbox.Outbox[int, ticket, int]
}

type ticket struct{ Key, ID string }

func openCounter(t *testing.T, engine durable.Engine) counter {
	t.Helper()
	count := func(n int, _ ticket) (int, int, error) { return n + 1, n + 1, nil }
	write := outbox.New(func(in ticket) string { return in.ID }, count, outbox.Config{})

	return counter{outboxtest.Open(t, write, outbox.OnEngine[int](engine), func(in ticket) string { return in.Key }, outbox.Options{})}
}

func (c counter) try(key, id string) (int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()

	outcome, err := c.Submit(ctx, ticket{key, id})
	return outcome.Result.Row, err
}

// number resubmits an input of the key "k" until it has an answer.
func (c counter) number(t *testing.T, id string) (n int) {
	t.Helper()

	var err error
	for range 50 {
		n, err = c.try("k", id)
		if err == nil {
			return n
		}
	}

	t.Errorf("%s is stuck: %v", id, err)
	return 0
}

func isPutIn(r *http.Request, folder string) bool {
	return r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/"+folder+"/")
}

// before returns a transport that calls action once, ahead of the first request that matches.
func before(bucket *fakebucket.Bucket, matches func(*http.Request) bool, action func()) fakebucket.Func {
	var once sync.Once
	return func(r *http.Request) (*http.Response, error) {
		if matches(r) {
			once.Do(action)
		}
		return bucket.Do(r.WithContext(context.WithoutCancel(r.Context()))) // The action may outlast the timeout.
	}
}

func writesHead(r *http.Request) bool { return isPutIn(r, "heads") }

func readsObject(r *http.Request) bool {
	return r.Method == http.MethodGet && fakebucket.NameOf(r) != ""
}

func isListing(r *http.Request) bool { return r.URL.Query().Has("list-type") }

// rewrite changes the body of a reply, as a proxy that frames it again can.
func rewrite(reply *http.Response, change func([]byte) []byte) {
	body := assert.Value(io.ReadAll(reply.Body))

	reply.Body = io.NopCloser(bytes.NewReader(change(body)))
	reply.ContentLength = -1
	reply.Header.Del("Content-Length")
}

func denied() (*http.Response, error) {
	return fakebucket.Refusal(http.StatusForbidden, "AccessDenied"), nil
}

// seen is a set that is safe for concurrent use.
type seen struct{ names sync.Map }

func newSeen() *seen { return new(seen) }

// first adds name, and reports whether it is new.
func (s *seen) first(name string) bool {
	_, found := s.names.LoadOrStore(name, true)
	return !found
}
