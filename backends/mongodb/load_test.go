package mongodb_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/mishap"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const (
	writerEnv = "GOFERRY_MONGODB_WRITER"
	loadKeys  = 8
	patience  = 3 * time.Minute
)

type counter = *durable.LogStore[string, int64, string, string]

func newCounter(db *mongodb.DB) counter {
	return durable.NewLog[string, int64, string, string](db.Kind("load"))
}

// countView is not idempotent, so it reveals an entry that is projected twice.
var countView = projected.InTx("count", func(_ counter, ctx context.Context, tx mongodb.Tx, key string, rows []backends.At[string, string]) error {
	_, err := tx.Collection("counts").UpdateByID(ctx, key, bson.M{"$inc": bson.M{"n": len(rows)}}, options.UpdateOne().SetUpsert(true))
	return err
})

// newWrite returns each entry's offset. With inCommit the view joins the commit's transaction.
func newWrite(s counter, inCommit bool) projected.Provided[*backends.Error, string, string, string, int64] {
	view := countView
	if !inCommit {
		view.Commit = counter.Commit
	}
	return projected.OnLogs(func(id string) string { return id },
		func(n int64, id string, pos int64) (int64, string, int64, bool) { return n + 1, id, pos, true },
		func(at backends.At[string, string]) int64 { return at.Pos },
		schedule.Exponential(time.Millisecond).Capped(200*time.Millisecond).Jittered(), view).Provide(s)
}

// unsafeClient has the options that the engine must override.
func unsafeClient() *options.ClientOptions {
	return options.Client().SetWriteConcern(writeconcern.W1()).SetReadPreference(readpref.SecondaryPreferred()).SetReadConcern(readconcern.Available())
}

// writeForever is a child process. Every call has an ID of its own and one that the other process
// submits too. It prints each acknowledgement as key, ID and offset.
func writeForever(uri string) {
	client, err := mongo.Connect(unsafeClient().ApplyURI(uri))
	if err != nil {
		log.Fatal(err)
	}
	db, err := mongodb.Open(context.Background(), client.Database(os.Args[1]), mongodb.Config{})
	if err != nil {
		log.Fatal(err)
	}
	for k := range loadKeys {
		go func() {
			write := newWrite(newCounter(db), k%2 == 0)
			for n := 0; ; n++ {
				ids := []string{fmt.Sprint("shared", n), fmt.Sprint(os.Getpid(), "-", n)}
				began := time.Now()
				outcomes, err := write.Call(context.Background(), fmt.Sprint(k), ids)
				if err != nil {
					log.Fatal(err)
				}
				for i, o := range outcomes {
					fmt.Println("ack", k, ids[i], o.Result)
				}
				// Leave CPU to the servers, for longer on a busy machine.
				time.Sleep(50*time.Millisecond + min(time.Since(began), 2*time.Second))
			}
		}()
	}
	for parent := os.Getppid(); os.Getppid() == parent; {
		time.Sleep(time.Second)
	}
	os.Exit(1)
}

// load is two processes that write to the same keys.
type load struct {
	*handle
	writers []*mishap.Process
}

func startLoad(t *testing.T, c *mongotest.Cluster) load {
	l := load{handle: newDB(t, c)}
	assert.Must(t, l.database.CreateCollection(t.Context(), "counts"))
	assert.Must(t, countView.Register(newCounter(l.DB), t.Context()))
	for range 2 {
		cmd := exec.Command(os.Args[0], l.database.Name())
		cmd.Env = append(os.Environ(), writerEnv+"="+c.URI(""))
		writer, err := mishap.Start(cmd, "ack ")
		assert.Must(t, err)
		t.Cleanup(func() { writer.Kill() })
		l.writers = append(l.writers, writer)
	}
	l.awaitProgress(t)
	return l
}

// awaitProgress waits until each process has made a new call on every key.
func (l load) awaitProgress(t *testing.T) {
	t.Helper()
	began, from := time.Now(), []int{l.writers[0].Printed(), l.writers[1].Printed()}
	for i, w := range l.writers {
		assert.Must(t, w.Await(1, patience))
		for k := range loadKeys {
			eventually(t, func() error {
				acks := slices.DeleteFunc(slices.Clone(w.Lines()[from[i]:]), func(line string) bool { return !strings.HasPrefix(line, fmt.Sprint(k, " ")) })
				if len(acks) <= 2 { // So many can come from the call that was already running.
					return fmt.Errorf("process %d has only %d new acknowledgements on key %d", i, len(acks), k)
				}
				return nil
			})
		}
	}
	t.Logf("progress after %v", time.Since(began).Round(time.Millisecond))
}

// verify kills the writers. Every acknowledged entry must be at its offset, no ID may occur twice,
// and state and view must count each entry once.
func (l load) verify(t *testing.T) {
	acks := slices.Concat(l.writers[0].Kill(), l.writers[1].Kill())
	store, stored := newCounter(l.DB), map[string]bool{}
	for k := range loadKeys {
		key, ids := fmt.Sprint(k), map[string]bool{}
		eventually(t, func() error { // This also fences off the last commit of a killed writer.
			outcomes, err := newWrite(store, true).Call(t.Context(), key, []string{"last"})
			if err != nil {
				return err
			}
			return outcomes[0].Err
		})
		log, err := store.Read(t.Context(), key)
		assert.Must(t, err)
		for at, err := range store.Entries(t.Context(), key, 0, log.Len) {
			assert.Must(t, err)
			ids[at.ID], stored[fmt.Sprint(k, " ", at.ID, " ", at.Pos)] = true, true
		}
		var view struct{ N int64 }
		counts := l.database.Collection("counts", options.Collection().SetReadConcern(readconcern.Linearizable()))
		assert.Must(t, counts.FindOne(t.Context(), bson.M{"_id": key}).Decode(&view))
		if int64(len(ids)) != log.Len || log.State != log.Len || view.N != log.Len {
			t.Errorf("key %s: %d entries have %d IDs, state %d and view %d", key, log.Len, len(ids), log.State, view.N)
		}
	}
	t.Logf("%d acknowledgements, %d entries", len(acks), len(stored))
	if lost := slices.DeleteFunc(acks, func(ack string) bool { return stored[ack] }); len(lost) > 0 {
		t.Errorf("lost %q", lost)
	}
}

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

func eventually(t *testing.T, try func() error) {
	t.Helper()
	assert.Must(t, retry(try))
}

func retry(try func() error) error {
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		if err := try(); err == nil || time.Now().After(deadline) {
			return err
		}
	}
}
