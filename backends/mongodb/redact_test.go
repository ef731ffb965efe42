package mongodb_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

// The details of a failed validation quote the rejected value.
func TestTheErrorOfAWriteQuotesNoData(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	command(t, h.database, `{"collMod": "goferry", "validator": {"state": {"$not": {"$type": "binData"}}}}`)

	_, _, err := h.logs.CommitLog(t.Context(), "k", 0, []byte("secret"), entries(0, 1))
	wantError(t, err, backends.ErrRefused)
	if want := ": MongoDB error 121 (DocumentValidationFailure)"; !strings.HasSuffix(fmt.Sprint(err), want) {
		t.Errorf("got %v, want only %q", err, want)
	}

	_, hasOriginal := errors.AsType[mongo.BulkWriteException](err)
	assert.Equal(t, hasOriginal, true)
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
