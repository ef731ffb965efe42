package mongodb

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/mongo"
)

// redactedError replaces the text of cause, and keeps cause for errors.Is and errors.As.
type redactedError struct {
	text  string
	cause error
}

func (e *redactedError) Error() string { return e.text }
func (e *redactedError) Unwrap() error { return e.cause }

// operationalCodes are the errors whose messages describe servers, sessions or settings, and so help an operator. The
// message of any other may quote a document or the whole command.
var operationalCodes = map[int]string{
	0: "an error of the driver", 6: "HostUnreachable", 7: "HostNotFound", 18: "AuthenticationFailed", 24: "LockTimeout",
	50: "MaxTimeMSExpired", 64: "WriteConcernTimeout", 70: "ShardNotFound", 89: "NetworkTimeout", 91: "ShutdownInProgress",
	100: "UnsatisfiableWriteConcern", 112: "WriteConflict", 133: "FailedToSatisfyReadPreference", 189: "PrimarySteppedDown",
	239: "SnapshotTooOld", 246: "SnapshotUnavailable", 262: "ExceededTimeLimit", 263: "OperationNotSupportedInTransaction",
	323: "APIStrictError", 365: "TemporarilyUnavailable", 8000: "AtlasError", 9001: "SocketException", 10107: "NotWritablePrimary",
	11600: "InterruptedAtShutdown", 11601: "Interrupted", 11602: "InterruptedDueToReplStateChange",
	13435: "NotPrimaryNoSecondaryOk", 13436: "NotPrimaryOrSecondary", 14031: "OutOfDiskSpace",
}

// redact replaces a server's message in the text of err by its code if it may quote data, because that text is logged
// and stored.
func redact(err error) error {
	server, ok := errors.AsType[mongo.ServerError](err)
	mayQuote := func(code int) bool { return operationalCodes[code] == "" }
	if !ok || !slices.ContainsFunc(server.ErrorCodes(), mayQuote) {
		return err
	}

	text := strings.ReplaceAll(err.Error(), server.Error(), describeCode(server.ErrorCodes()[0], server))
	return &redactedError{text, err}
}

// describeCode returns the number and the name of code, which is that of the server's error in err.
func describeCode(code int, err error) string {
	name := "write error" // Such an error has no name of its own.
	if command, ok := errors.AsType[mongo.CommandError](err); ok {
		name = command.Name
	}
	return fmt.Sprintf("MongoDB error %d (%s)", code, cmp.Or(sizeCodes[code], dataCodes[code], name))
}
