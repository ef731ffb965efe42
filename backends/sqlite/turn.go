package sqlite

import (
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/schedule"
)

var _ durable.TurnEngine = engine{}

// ticketPollInterval is how often a waiting writer checks whether its turn has come.
const ticketPollInterval = 500 * time.Microsecond

// queueDir returns the folder in which the writers of key queue for their turns. Each writer has a ticket there: an
// empty file that is named after the time of its creation. The folder exists only while writers are queued. SQLite's
// own lock cannot serve as the queue: it covers all keys, and is not granted in order.
func (e engine) queueDir(key string) string {
	checksum := crc32.ChecksumIEEE([]byte(e.kind + "/" + key))
	return e.path + "-turn-" + strconv.FormatUint(uint64(checksum), 16)
}

// contended reports whether writers are taking turns on key.
func (e engine) contended(key string) bool {
	_, err := os.Lstat(e.queueDir(key))
	return err == nil
}

// TakeTurn implements [durable.TurnEngine]. It adds a ticket to the key's queue, and waits until that ticket
// is the oldest. After an error of the file system it returns nil, and the writer proceeds without a turn.
func (e engine) TakeTurn(ctx context.Context, key string, wait, hold time.Duration) (release func()) {
	queue := e.queueDir(key)
	ticket, err := addTicket(queue, time.Now())
	if err != nil {
		os.Remove(queue)
		return nil
	}
	release = func() {
		os.Remove(filepath.Join(queue, ticket))
		os.Remove(queue) // Fails while others wait.
	}

	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()

	for hasEarlier(queue, ticket, wait+hold) {
		if err := schedule.Sleep(ctx, ticketPollInterval); err != nil {
			release()
			return nil
		}
	}
	return release
}

// addTicket creates a ticket in the folder queue, and returns its name. It retries with the next nanosecond
// if another writer has a ticket with the same time, or has just removed the empty folder.
func addTicket(queue string, now time.Time) (ticket string, err error) {
	const attempts = 16
	for i := range int64(attempts) {
		ticket = fmt.Sprintf("%020d", now.UnixNano()+i) // The padding makes names sort by time.
		os.Mkdir(queue, 0o755)

		var file *os.File
		file, err = os.OpenFile(filepath.Join(queue, ticket), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if err == nil {
			file.Close() // Nothing was written, so its error does not matter.
			return ticket, nil
		}
	}
	return ticket, err
}

// hasEarlier reports whether the folder queue has a ticket that is older than ticket. On the way it removes
// expired tickets, whose time is more than lifetime in the past or in the future.
func hasEarlier(queue, ticket string, lifetime time.Duration) bool {
	others, _ := os.ReadDir(queue)
	for _, other := range others {
		issued, err := strconv.ParseInt(other.Name(), 10, 64)
		if err != nil {
			continue // The file is not a ticket.
		}

		expired := time.Since(time.Unix(0, issued)).Abs() > lifetime
		if expired {
			os.Remove(filepath.Join(queue, other.Name()))
		} else if other.Name() < ticket {
			return true
		}
	}
	return false
}
