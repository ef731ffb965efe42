package outbox

import (
	"context"
	"log/slog"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/pipeline/lanedefaults"
)

// lanesFor returns config with the defaults that [Options].Lanes describes.
func lanesFor[Row any](table Table[Row], config ferry.Config, log *slog.Logger) ferry.Config {
	config.Observer = ferry.Observers(config.Observer, failureLog(log))

	if _, bundled := table.(*Store[Row]); bundled {
		if config.MaxInFlight != 0 && config.StallAfter == 0 {
			log.Warn("outbox: Lanes.MaxInFlight has switched Lanes.StallAfter off, so stuck keys and locked rows can " +
				"block other inputs: set StallAfter to 250 ms, or to -1 to keep it off without this warning")
		}
		return lanedefaults.ForBundledStore(config)
	}
	return lanedefaults.ForAnyStore(config)
}

// failureLog is [ferry.LogObserver] with at most one bad input a minute. Each fails in a batch of its own, so a client that
// omits its IDs would otherwise bury the failures of the store.
func failureLog(log *slog.Logger) ferry.Observer {
	observer := ferry.LogObserver(log)
	logBatch := observer.BatchEnded

	var badInputs onceAMinute
	observer.BatchEnded = func(ctx context.Context, batch ferry.Batch, err error) {
		if !batch.Split && failure.IsBadInput(err) {
			if _, due := badInputs.count(); !due {
				return
			}
		}
		logBatch(ctx, batch, err)
	}
	return observer
}
