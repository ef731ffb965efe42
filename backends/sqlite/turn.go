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

// queueOf returns the folder in which the writers of key queue. It exists only while there are
// some. SQLite's own lock is of no use here: it covers all keys, and is not granted in order.
func (e engine) queueOf(key string) string {
	return e.path + "-turn-" + strconv.FormatUint(uint64(crc32.ChecksumIEEE([]byte(e.kind+"/"+key))), 16)
}

func (e engine) contended(key string) bool {
	_, err := os.Lstat(e.queueOf(key))
	return err == nil
}

// TakeTurn adds a ticket, an empty file named after the time, and waits until that is the oldest.
// Errors of the file system only mean that there is no turn.
func (e engine) TakeTurn(ctx context.Context, key string, wait, hold time.Duration) (release func()) {
	queue := e.queueOf(key)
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
	for err == nil && hasEarlier(queue, ticket, wait+hold) {
		err = schedule.Sleep(ctx, 500*time.Microsecond)
	}
	if err != nil {
		release()
		return nil
	}
	return release
}

// addTicket retries if another writer has the same time, or has just removed the empty queue.
func addTicket(queue string, now time.Time) (ticket string, err error) {
	const attempts = 16
	for i := range int64(attempts) {
		ticket = fmt.Sprintf("%020d", now.UnixNano()+i)
		os.Mkdir(queue, 0o755)
		var file *os.File
		if file, err = os.OpenFile(filepath.Join(queue, ticket), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644); err == nil {
			file.Close() // Nothing was written.
			break
		}
	}
	return ticket, err
}

// hasEarlier reports whether another ticket comes first. It removes those that have expired.
func hasEarlier(queue, ticket string, lifetime time.Duration) bool {
	others, _ := os.ReadDir(queue)
	for _, other := range others {
		switch issued, err := strconv.ParseInt(other.Name(), 10, 64); {
		case err != nil:
		case time.Since(time.Unix(0, issued)).Abs() > lifetime:
			os.Remove(filepath.Join(queue, other.Name()))
		case other.Name() < ticket:
			return true
		}
	}
	return false
}
