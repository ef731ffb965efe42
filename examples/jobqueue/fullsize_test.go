package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/fullsize"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
	"github.com/goferry/goferry/internal/testenv/seaweed"
)

const bucketName = "jobs"

// storeOn returns the store of a new process.
func storeOn(t *testing.T, transport fakebucket.Func) store {
	t.Helper()
	client := sdk.New(sdk.Options{
		Region:       "us-east-1",
		BaseEndpoint: aws.String(fakebucket.Endpoint),
		UsePathStyle: true,
		HTTPClient:   transport,
		Credentials:  aws.AnonymousCredentials{},
	})

	db, err := s3.Open(t.Context(), client, bucketName, s3.Config{})
	assert.Must(t, err)
	return storeIn(db)
}

func storedQueue(t *testing.T, bucket *fakebucket.Bucket) queue {
	t.Helper()
	stored, err := storeOn(t, bucket.Do).Read(t.Context(), queueName)
	assert.Must(t, err)
	assert.Equal(t, stored.Pending(), false)
	return stored.Body
}

type roundTripper struct{ *fakebucket.Bucket }

func (r roundTripper) RoundTrip(request *http.Request) (*http.Response, error) { return r.Do(request) }

func isPut(r *http.Request) bool { return r.Method == http.MethodPut }

// There are more pushes than the window holds.
func TestAtFullSize(t *testing.T) {
	fullsize.AloneAndShared(t, func(t *testing.T, run *fullsize.Run) {
		bucket := fakebucket.New(fakebucket.S3, 1)
		network := fullsize.Transport{Run: run, Next: roundTripper{bucket}, IsWrite: isPut}

		start := func() fullsize.Submit[int] {
			observed := lanes
			observed.Observer = run.Observer()
			jobs := open(storeOn(t, network.RoundTrip), observed)
			run.CloseAtEnd(jobs.Close)

			return func(ctx context.Context, in fullsize.Input) (int, error) {
				pushed, err := send(ctx, jobs, request{ID: in.ID, Action: push})
				return pushed.Job, err
			}
		}

		history := fullsize.Play(run, fullsize.Design[int]{Start: start, Answer: func(line fullsize.Line) int { return line.Number + 1 }})

		var pushes []string
		for _, j := range storedQueue(t, bucket).Jobs {
			pushes = append(pushes, j.Push)
		}
		assert.EqualSlices(t, pushes, history.IDs())
	})
}

// fleet is three processes on a bucket that loses replies. None of their calls may fail.
type fleet struct {
	t         *testing.T
	bucket    *fakebucket.Bucket
	processes []*queues

	mu    sync.Mutex
	calls map[string]call // by ID; guarded by mu
}

type call struct {
	request request
	answer  answer
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{t: t, bucket: fakebucket.New(fakebucket.S3, 1), calls: map[string]call{}}
	for range 3 {
		jobs := open(storeOn(t, f.bucket.Do), lanes)
		t.Cleanup(func() { assert.NoError(t, jobs.Close(context.Background())) })
		f.processes = append(f.processes, jobs)
	}

	f.bucket.SetFaults(fakebucket.Faults{LostReplies: 0.2})
	return f
}

// run returns when so many workers in each process have returned.
func (f *fleet) run(workers int, work func(jobs *queues)) {
	var all sync.WaitGroup
	for _, jobs := range f.processes {
		for range workers {
			all.Go(func() { work(jobs) })
		}
	}
	all.Wait()
}

// send gives r an ID.
func (f *fleet) send(jobs *queues, r request) (id string, a answer) {
	r.ID, r.Now = rand.Text(), time.Now().UTC() // No virtual time passes until the program's send reads the clock.
	a, err := send(f.t.Context(), jobs, r)
	assert.NoError(f.t, err)

	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls[r.ID] = call{r, a}
	return r.ID, a
}

func TestThreeProcessesAgreeWithASerialRun(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		const workers, jobsEach = 10, 5
		const total = 3 * workers * jobsEach
		f := newFleet(t)
		var claims, done, lostLeases atomic.Int64

		f.run(workers, func(jobs *queues) {
			for range jobsEach {
				f.send(jobs, request{Action: push, Payload: rand.Text()})
			}

			for done.Load() < total && !t.Failed() {
				lease, claimed := f.send(jobs, request{Action: claim})
				if !claimed.OK {
					time.Sleep(time.Second)
					continue
				}

				switch claims.Add(1) % 10 {
				case 0: // It stalls, and loses its job.
					time.Sleep(2 * leaseTime)
				case 1: // It keeps its job for longer than one lease.
					for range 4 {
						time.Sleep(leaseTime / 3)
						_, extended := f.send(jobs, request{Action: heartbeat, Lease: lease})
						assert.Equal(t, extended.OK, true)
					}
				}

				_, acked := f.send(jobs, request{Action: ack, Lease: lease})
				if acked.OK {
					done.Add(1)
				} else {
					lostLeases.Add(1)
				}
			}
		})

		// All answers fit into the window, so it has the order in which they were given.
		q, m := storedQueue(t, f.bucket), newModel()
		for _, id := range q.Answers.IDs() {
			assert.Must(t, m.check(f.calls[id].request, f.calls[id].answer))
			delete(f.calls, id)
		}
		for _, unstored := range f.calls {
			assert.Equal(t, unstored.answer, answer{})
		}

		assert.Equal(t, len(m.payloads), total)
		assert.Equal(t, len(m.heldTill), 0)
		assert.Equal(t, len(q.Jobs), 0)
		assert.Equal(t, lostLeases.Load(), claims.Load()/10)
	})
}

func TestThreeBusyProcessesFailNoCall(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		const workers, jobsEach = 50, 10
		f := newFleet(t)
		var claimedJobs sync.Map

		f.run(workers, func(jobs *queues) {
			for range jobsEach {
				f.send(jobs, request{Action: push})
				lease, claimed := f.send(jobs, request{Action: claim})
				_, acked := f.send(jobs, request{Action: ack, Lease: lease})

				_, wasClaimed := claimedJobs.LoadOrStore(claimed.Job, true)
				assert.Equal(t, wasClaimed, false)
				assert.Equal(t, acked, answer{OK: true, Job: claimed.Job})
			}
		})

		q := storedQueue(t, f.bucket)
		assert.Equal(t, q.Pushed, 3*workers*jobsEach)
		assert.Equal(t, len(q.Jobs), 0)
	})
}

// useOnly replaces the SDK's whole environment, so that the program can reach nothing but endpoint.
func useOnly(t *testing.T, endpoint string) {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}

	absent := filepath.Join(t.TempDir(), "absent")
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL":            endpoint,
		"AWS_REGION":                  "us-east-1",
		"AWS_ACCESS_KEY_ID":           seaweed.AccessKey,
		"AWS_SECRET_ACCESS_KEY":       seaweed.SecretKey,
		"AWS_EC2_METADATA_DISABLED":   "true",
		"AWS_CONFIG_FILE":             absent,
		"AWS_SHARED_CREDENTIALS_FILE": absent,
	} {
		t.Setenv(name, value)
	}
}

// It sets the environment, so it is not parallel.
func TestTheProgramRunsOnSeaweedFS(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs SeaweedFS")
	}

	server, err := seaweed.Start(bucketName)
	assert.Must(t, err)
	defer func() { assert.NoError(t, server.Stop()) }()
	useOnly(t, server.Endpoint())

	const output = `pushed job %[1]d: write to Ann
pushed job %[2]d: write to Bob
pushed job %[1]d: write to Ann
claimed job %[1]d: write to Ann
  heartbeat: true
  ack: true
claimed job %[2]d: write to Bob
  heartbeat: true
  ack: true
`
	for _, first := range []int{1, 3} { // The second run finds the queue of the first.
		var out strings.Builder
		assert.Must(t, run(t.Context(), bucketName, &out))
		assert.Equal(t, out.String(), fmt.Sprintf(output, first, first+1))
	}
}
