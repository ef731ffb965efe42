package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// largeRequest is the size of the arguments, in bytes, from which a busy client may need a noticeable part of
// silenceLimit to encode a request.
const largeRequest = 4 << 20

// startBatch sends batch, and keeps the call's watcher from counting the encoding of a large one as the server's silence.
//
// The session is idle while pgx encodes, just as if the connection had dropped the request, and pgx does not report when
// it begins to write. So a ping, which is watched as usual, first shows that the connection is alive. The session may then
// be idle until pgx has written the request, or for Config.Timeout. A session that is gone is noticed at any time.
func startBatch(ctx context.Context, conn *pgx.Conn, batch *pgx.Batch) (pgx.BatchResults, error) {
	w, watched := conn.PgConn().CustomData()[watcherKey].(*watcher)
	couldLookDead := watched && w.deadAfter == askServer && conn.PgConn().TxStatus() == txIdle
	if !couldLookDead || argumentBytes(batch) < largeRequest {
		return conn.SendBatch(ctx, batch), nil
	}

	if err := conn.Ping(ctx); err != nil {
		return nil, err
	}

	w.allowIdle(w.timeout)
	results := conn.SendBatch(ctx, batch)
	w.allowIdle(silenceLimit)

	return results, nil
}

// argumentBytes returns the total length of the texts and bodies in batch.
func argumentBytes(batch *pgx.Batch) int {
	total := 0
	for _, query := range batch.QueuedQueries {
		for _, arg := range query.Arguments {
			switch arg := arg.(type) {
			case string:
				total += len(arg)
			case []byte:
				total += len(arg)
			case []string:
				total += totalLength(arg)
			case [][]byte:
				total += totalLength(arg)
			}
		}
	}
	return total
}

func totalLength[T string | []byte](values []T) int {
	total := 0
	for _, value := range values {
		total += len(value)
	}
	return total
}
