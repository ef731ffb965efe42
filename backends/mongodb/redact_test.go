package mongodb_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/internal/assert"
)

// The details of a failed validation quote the rejected value.
func TestTheErrorOfAWriteQuotesNoData(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	command(t, h.database, `{"collMod": "goferry", "validator": {"state": {"$not": {"$type": "binData"}}}}`)

	_, _, err := h.logs.CommitLog(t.Context(), "k", 0, []byte("secret"), entries(0, 1))
	assert.ErrorIs(t, err, backends.ErrRefused)
	if want := ": MongoDB error 121 (DocumentValidationFailure)"; !strings.HasSuffix(fmt.Sprint(err), want) {
		t.Errorf("got %v, want only %q", err, want)
	}

	_, hasOriginal := errors.AsType[mongo.BulkWriteException](err)
	assert.Equal(t, hasOriginal, true)
}

// It is not parallel, because it blocks the writes of the whole server.
func TestBlockedWritesAreNamed(t *testing.T) {
	h := newDB(t, replicaSet)
	log := h.add(t, "k", 1)

	command(t, h.admin(), `{"setUserWriteBlockMode": 1, "global": true}`)
	defer command(t, h.admin(), `{"setUserWriteBlockMode": 1, "global": false}`)

	_, _, err := h.logs.CommitLog(t.Context(), "k", log.Fence, []byte("secret"), entries(1, 2))
	assert.ErrorIs(t, err, backends.ErrRefused)
	wantNamedWithoutValue(t, err, "MongoDB error 371 (UserWritesBlocked)")
	wantNamedWithoutValue(t, err, "User writes blocked, reason")
}

// The server sends no name with the error of a single write.
func TestTheErrorsOfViewsAreNamed(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	assert.Must(t, h.logs.Register(t.Context(), "v"))
	command(t, h.database, `{"insert": "rows", "documents": [{"n": 4111111111, "s": "secret"}], "writeConcern": {"w": "majority"}}`)

	update := func(change any) func(context.Context, *mongo.Collection) error {
		return func(ctx context.Context, rows *mongo.Collection) error {
			return assert.Err(rows.UpdateOne(ctx, bson.M{}, change))
		}
	}
	set := func(value bson.M) bson.A { return bson.A{bson.M{"$set": bson.M{"n": value}}} }

	for want, view := range map[string]func(context.Context, *mongo.Collection) error{
		"MongoDB error 9 (FailedToParse)":             update(bson.M{"$secret": bson.M{}}),
		"MongoDB error 168 (InvalidPipelineOperator)": update(set(bson.M{"$secret": 1})),
		"MongoDB error 40485":                         update(set(bson.M{"$hour": bson.M{"date": "$$NOW", "timezone": "$s"}})),
		"error decoding key n: a number overflows int32": func(ctx context.Context, rows *mongo.Collection) error {
			return rows.FindOne(ctx, bson.M{}).Decode(&struct{ N int32 }{})
		},
	} {
		_, _, err := h.logs.CommitLogWith(t.Context(), "k", 0, []byte{}, entries(0, 1), storetest.TxViews("v", func(ctx context.Context, tx any) error {
			return view(ctx, tx.(mongodb.Tx).Collection("rows"))
		}))
		wantNamedWithoutValue(t, err, want)
	}
}

func wantNamedWithoutValue(t *testing.T, err error, want string) {
	t.Helper()

	text := fmt.Sprint(err)
	if !strings.Contains(text, want) || strings.Contains(text, "secret") {
		t.Errorf("got %v, want %q and no value", err, want)
	}
}

// It is not parallel, because a server has one failCommand.
func TestOnlyMessagesAboutServersAreKept(t *testing.T) {
	tests := []struct {
		command string
		code    int
		want    string
	}{
		{"find", 241, "MongoDB error 241 (ConversionFailure)"},
		{"insert", 13, "MongoDB error 13 (Unauthorized)"},
		{"insert", 10334, backends.ErrTooLarge.Error() + ": MongoDB error 10334 (BSONObjectTooLarge)"},
		{"commitTransaction", 2, "MongoDB error 2 (BadValue)"},
		{"insert", 4242, "MongoDB error 4242 (Location4242)"},
		{"insert", 14031, "(OutOfDiskSpace) Failing command via 'failCommand' failpoint"},
	}
	h := newDB(t, replicaSet)
	for i, test := range tests {
		log := h.add(t, fmt.Sprint(i), 1)
		command(t, h.admin(), `{"configureFailPoint": "failCommand", "mode": "alwaysOn", "data": {"appName": %q, "failCommands": [%q], "errorCode": %d}}`,
			h.database.Name(), test.command, test.code)
		_, err := h.extend(t.Context(), fmt.Sprint(i), log, 1)
		command(t, h.admin(), `{"configureFailPoint": "failCommand", "mode": "off"}`)

		if !strings.HasSuffix(fmt.Sprint(err), test.want) {
			t.Errorf("got %v, want it to end with %q", err, test.want)
		}
	}
}
