package mongodb_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/event"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// It is not parallel, because a server has one failCommand.
func TestOutcomes(t *testing.T) {
	tests := []struct {
		name, command, fault string
		want                 error
		written              bool
	}{
		{"write concern error", "commitTransaction", `"writeConcernError": {"code": 100, "errmsg": "no majority"}`, backends.ErrUnknown, true},
		{"interrupted commit", "commitTransaction", `"errorCode": 11601`, backends.ErrUnknown, false},
		{"unconfirmed abort", "commitTransaction", `"errorCode": 251, "errorLabels": []`, backends.ErrUnknown, false},
		{"commit retried by the driver", "commitTransaction", `"writeConcernError": {"code": 262, "errmsg": "late"}, "errorLabels": ["RetryableWriteError"]`, nil, true},
		{"connection lost before the commit", "insert", `"closeConnection": true`, nil, true},
		{"session killed before the commit", "update", `"errorCode": 11601`, nil, true},
		{"write conflict", "update", `"errorCode": 112`, nil, true},
		{"no permission", "insert", `"errorCode": 13`, backends.ErrRefused, false},
		{"cache too small", "insert", `"errorCode": 388`, backends.ErrTooLarge, false},
	}
	h := newDB(t, replicaSet)
	for _, test := range tests {
		log := h.add(t, test.name, 1)
		command(t, h.admin(), `{"configureFailPoint": "failCommand", "mode": {"times": 2}, "data": {"appName": %q, "failCommands": [%q], %s}}`,
			h.database.Name(), test.command, test.fault)
		_, err := h.extend(t.Context(), test.name, log, 1)
		command(t, h.admin(), `{"configureFailPoint": "failCommand", "mode": "off"}`)
		if written := h.read(t, test.name).Len == 2; !errors.Is(err, test.want) || written != test.written {
			t.Errorf("%s: got %v, written %v, want %v, %v", test.name, err, written, test.want, test.written)
		}
	}
}

// A cancelled caller must not leave its key locked.
func TestCancellationEndsTheTransaction(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	assert.Must(t, h.logs.Register(t.Context(), "v"))
	ctx, cancel := context.WithCancel(t.Context())
	_, _, err := h.logs.CommitLogWith(ctx, "k", 0, []byte{}, entries(0, 1), storetest.TxViews("v", func(context.Context, any) error {
		cancel()
		return ctx.Err()
	}))
	assert.ErrorIs(t, err, context.Canceled)
	assert.Must(t, h.Close())
	open := command(t, h.admin(), `{"aggregate": 1, "cursor": {}, "pipeline": [{"$currentOp": {}}, {"$match": {"type": "idleSession", "appName": %q}}]}`, h.database.Name())
	if !open.Lookup("cursor", "firstBatch", "0").IsZero() {
		t.Errorf("a transaction is still open: %v", open)
	}
}

func TestViewErrors(t *testing.T) {
	t.Parallel()
	const secret = "ada@example.com"
	h := newDB(t, replicaSet)
	assert.Must(t, h.logs.Register(t.Context(), "v"))
	command(t, h.database, `{"create": "rows", "validator": {"bad": {"$exists": false}}}`)
	command(t, h.database, `{"insert": "rows", "documents": [{"_id": %q}], "writeConcern": {"w": "majority"}}`, secret)
	tests := []struct {
		row  bson.M
		want error
	}{
		{bson.M{"_id": secret}, backends.ErrInvalid},
		{bson.M{"bad": secret}, backends.ErrInvalid},
		{bson.M{"_id": bson.A{secret}}, backends.ErrInvalid},
		{bson.M{secret: make(chan int)}, backends.ErrInvalid},
		{bson.M{"large": make([]byte, 17<<20)}, backends.ErrTooLarge},
	}
	for i, test := range tests {
		_, _, err := h.logs.CommitLogWith(t.Context(), "k", 0, []byte{}, entries(0, 1), storetest.TxViews("v", func(ctx context.Context, tx any) error {
			_, err := tx.(mongodb.Tx).Collection("rows").InsertOne(ctx, test.row)
			return fmt.Errorf("wrapped: %w", err)
		}))
		if !errors.Is(err, test.want) || !failure.IsPermanent(err) || strings.Contains(err.Error(), secret) {
			t.Errorf("row %d: got %v, want a permanent %v without the value", i, err, test.want)
		}
	}
}

// Law ViewsCannotFakeACommit: a commit is acknowledged only if it has its entries and waits for a
// journaled majority.
func TestViewCannotWeakenTheCommit(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet, unsafeClient())
	assert.Must(t, errors.Join(h.logs.Register(t.Context(), "v"), h.database.CreateCollection(t.Context(), "rows")))
	weak := options.Transaction().SetWriteConcern(writeconcern.W1())
	tests := map[string]struct {
		view func(context.Context, *mongo.Session) error
		want error
	}{
		"commit":      {func(ctx context.Context, s *mongo.Session) error { return s.CommitTransaction(ctx) }, backends.ErrUnknown},
		"end session": {func(ctx context.Context, s *mongo.Session) error { s.EndSession(ctx); return nil }, backends.ErrUnknown},
		"replace": {func(ctx context.Context, s *mongo.Session) error {
			return errors.Join(s.AbortTransaction(ctx), s.StartTransaction(weak))
		}, backends.ErrUnknown},
		"nest": {func(_ context.Context, s *mongo.Session) error { return s.StartTransaction(weak) }, backends.ErrRefused},
		"w:1": {func(ctx context.Context, _ *mongo.Session) error {
			_, err := h.database.Collection("rows", options.Collection().SetWriteConcern(writeconcern.W1())).InsertOne(ctx, bson.M{})
			return err
		}, nil},
	}
	h.onCommand(func(e *event.CommandStartedEvent) {
		if concern := e.Command.Lookup("writeConcern").String(); e.CommandName == "commitTransaction" && concern != `{"w": "majority","j": true}` {
			t.Errorf("a commit has the write concern %s", concern)
		}
	})
	for name, test := range tests {
		_, _, err := h.logs.CommitLogWith(t.Context(), name, 0, []byte{}, entries(0, 1), storetest.TxViews("v", func(ctx context.Context, _ any) error {
			return test.view(ctx, mongo.SessionFromContext(ctx))
		}))
		if !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}

// Another transaction holds the view's document.
func TestBlockedViewDoesNotBlockCommits(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	store := newCounter(h.DB)
	assert.Must(t, errors.Join(countView.Register(store, t.Context()), h.database.CreateCollection(t.Context(), "counts")))
	session, err := h.database.Client().StartSession()
	assert.Must(t, errors.Join(err, session.StartTransaction()))
	_, err = h.database.Collection("counts").InsertOne(mongo.NewSessionContext(t.Context(), session), bson.M{"_id": "k"})
	assert.Must(t, err)
	write := newWrite(store, true)
	outcomes, err := write.Call(t.Context(), "k", []string{"a"})
	if err != nil || outcomes[0].Status != projected.Committed || failure.IsPermanent(outcomes[0].Err) {
		t.Errorf("got %+v, %v, want it committed and not skipped", outcomes, err)
	}
	session.EndSession(t.Context())
	if left, err := write.Resume(t.Context(), "k"); len(left) > 0 || err != nil {
		t.Errorf("got %v, %v, want the view to catch up", left, err)
	}
}

// Commits share transactions, and every eighth repeats an ID.
func TestBadCommitFailsAlone(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	var all sync.WaitGroup
	for n := range 64 {
		all.Go(func() {
			key, added, want := fmt.Sprint(n), entries(1, 2), error(nil)
			if n%8 == 0 {
				added[0].ID, want = "e0", backends.ErrCommitted
			}
			_, _, err := h.logs.CommitLog(t.Context(), key, h.add(t, key, 1).Fence, []byte{}, added)
			assert.ErrorIs(t, err, want)
		})
	}
	all.Wait()
}

type panicking struct{}

func (panicking) MarshalBSON() ([]byte, error) { panic("cannot encode") }

// Batch views share transactions, and two of them queue a write that fails.
func TestBadBatchFailsAlone(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	store, bad := newCounter(h.DB), map[string]any{"7": panicking{}, "21": bson.A{}}
	view := projected.InTx("v", func(_ counter, ctx context.Context, b *mongodb.Batch, key string, _ []backends.At[string, string]) error {
		id, ok := bad[key]
		if !ok {
			id = bson.NewObjectID()
		}
		return queue(ctx, b, mongo.NewInsertOneModel().SetDocument(bson.M{"_id": id}))
	})
	assert.Must(t, errors.Join(view.Register(store, t.Context()), h.database.CreateCollection(t.Context(), "rows")))
	var all sync.WaitGroup
	for n := range 32 {
		all.Go(func() {
			key, empty := fmt.Sprint(n), backends.Log[int64, string, string]{}
			log, err := view.Commit(store, t.Context(), key, empty, empty.Append("id", "", 1))
			if err != nil || view.Pending(log) != (bad[key] != nil) {
				t.Errorf("key %s: got %+v, %v, want it committed, and pending only if its write fails", key, log.Marks, err)
			}
		})
	}
	all.Wait()
	if n, err := h.database.Collection("rows").CountDocuments(t.Context(), bson.M{}); n != 30 || err != nil {
		t.Errorf("got %d rows, %v, want 30", n, err)
	}
}

// It is not parallel: its largest transaction needs most of the cache that the server allows for writes.
func TestLimits(t *testing.T) {
	h := newDB(t, replicaSet)
	longest := strings.Repeat("\xff", 4096)
	tests := []struct {
		key, id string
		size    int
		want    error
	}{
		{longest + "x", "", 0, backends.ErrTooLarge},
		{"", longest + "x", 0, backends.ErrTooLarge},
		{"", "", 15 << 20, backends.ErrTooLarge},
		{"", "", 0, nil},
		{longest, longest, 15<<20 - 32<<10, nil},
	}
	for i, test := range tests {
		_, _, err := h.logs.CommitLog(t.Context(), test.key, 0, []byte{}, []durable.StoredEntry{{ID: test.id, Body: make([]byte, test.size)}})
		if assert.ErrorIs(t, err, test.want); err != nil {
			continue
		}
		if log, err := h.logs.ReadLog(t.Context(), test.key, []string{test.id}); err != nil || len(log.Found) != 1 || len(log.Found[0].Body) != test.size {
			t.Errorf("case %d: found %d entries, %v, want the one stored", i, len(log.Found), err)
		}
	}
}
