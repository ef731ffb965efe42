package envelope

import (
	"context"

	"github.com/goferry/goferry/backends/durable"
)

// AnyLog returns the length and the checkpoints of some log, which show what views are registered. It returns the
// zero Log if the namespace is empty. It decodes no state and no entry.
func AnyLog(ctx context.Context, logs *durable.LogStore[string, Head, string, *Entry]) (Log, error) {
	for key, err := range logs.Keys(ctx) {
		if err != nil {
			return Log{}, err
		}

		log, err := ReadMarks(ctx, logs, key)
		if err != nil || log.Len > 0 { // An empty log has been removed since it was listed.
			return log, err
		}
	}
	return Log{}, nil
}

// Unregistered reports whether log shows that view is not registered. A registered view has a checkpoint in every log,
// but an empty log shows nothing.
func Unregistered(log Log, view string) bool {
	_, registered := log.Mark(view)
	return log.Len > 0 && !registered
}
