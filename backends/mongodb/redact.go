package mongodb

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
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
	323: "APIStrictError", 365: "TemporarilyUnavailable", 371: "UserWritesBlocked", 8000: "AtlasError",
	9001: "SocketException", 10107: "NotWritablePrimary", 11600: "InterruptedAtShutdown", 11601: "Interrupted",
	11602: "InterruptedDueToReplStateChange", 13435: "NotPrimaryNoSecondaryOk", 13436: "NotPrimaryOrSecondary", 14031: "OutOfDiskSpace",
}

// redact names the codes of a server's error in the text of err. It removes the server's message if that may quote data,
// because the text is logged and stored.
func redact(err error) error {
	server, ok := errors.AsType[mongo.ServerError](err)
	if !ok {
		return err
	}

	codes := slices.Compact(slices.Sorted(slices.Values(server.ErrorCodes())))
	var descriptions []string
	for _, code := range codes {
		descriptions = append(descriptions, describeCode(code, server))
	}
	safe := strings.Join(descriptions, ", ")

	mayQuote := func(code int) bool { return operationalCodes[code] == "" }
	if !slices.ContainsFunc(codes, mayQuote) {
		if _, isCommand := errors.AsType[mongo.CommandError](server); isCommand {
			return err // Its text has the name already, unless it is an error of the driver.
		}
		safe += ": " + server.Error()
	}
	return &redactedError{strings.ReplaceAll(err.Error(), server.Error(), safe), err}
}

// describeCode returns the number and the name of code, which is that of the server's error in err. Codes that only
// mark a place in the server's source have no name.
func describeCode(code int, err error) string {
	name := cmp.Or(codeNames[code], sizeCodes[code], dataCodes[code], operationalCodes[code])
	if command, ok := errors.AsType[mongo.CommandError](err); ok {
		name = cmp.Or(name, command.Name)
	}

	if name == "" {
		return fmt.Sprintf("MongoDB error %d", code)
	}
	return fmt.Sprintf("MongoDB error %d (%s)", code, name)
}

// overflow matches the driver's message for a number that does not fit the field into which a view decodes it.
var overflow = regexp.MustCompile(`\S+ (overflows u?int)`)

// redactDecoding removes the number that the driver quotes in an error of decoding.
func redactDecoding(err error) error {
	if _, ok := errors.AsType[*bson.DecodeError](err); !ok || !overflow.MatchString(err.Error()) {
		return err
	}
	return &redactedError{overflow.ReplaceAllString(err.Error(), "a number $1"), err}
}
