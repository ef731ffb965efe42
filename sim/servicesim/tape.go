package servicesim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/internal/service/envelope"
)

// The tape is the oracle's own copy of every commit. Trims and removals do not change it. A key that
// retention has removed starts again at offset 0, so its tape is a series of lives.

type address struct{ service, key string }

func (a address) String() string { return a.service + "/" + a.key }

// record is an entry as it was committed, and a line of a recording.
type record struct {
	Key, ID string
	Offset  int64
	Entry   *envelope.Entry
	Head    *envelope.Head `json:",omitempty"` // of the last entry of a commit

	by        Service   // the build that committed it
	index     int64     // in the tape of its key, across all lives
	committed time.Time // A late write commits long after the time in its entry.
}

func (r record) row() envelope.Row { return envelope.Row{Pos: r.Offset, ID: r.ID, Entry: r.Entry} }
func (r record) result() string    { return show(r.Entry.Events...) + r.Entry.Rejection }
func (r record) time() time.Time   { return time.UnixMicro(r.Entry.Time) }
func (r record) isTombstone() bool { return envelope.IsTombstone(r.ID) }

func (r record) String() string {
	if r.Entry.From != "" {
		r.ID = "from " + r.Entry.From
	}
	return fmt.Sprintf("%s #%d %s %s -> %s", r.Key, r.Offset, r.ID, show(r.Entry.Command), r.result())
}

func show(values ...envelope.Value) string {
	var texts []string
	for _, v := range values {
		texts = append(texts, v.Type+string(v.Data))
	}
	return strings.Join(texts, ", ")
}

// removal is the end of a life.
type removal struct {
	last record
	at   time.Time
}

// log returns the records of all lives of a.
func (r *run) log(a address) []record {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tape[a]
}

// logs returns each life of each key of a service, by key and then in order.
func (r *run) logs(service string) (logs [][]record) {
	r.mu.Lock()
	defer r.mu.Unlock()

	byKey := func(a, b address) int { return strings.Compare(a.key, b.key) }
	for _, a := range slices.SortedFunc(maps.Keys(r.tape), byKey) {
		if a.service != service {
			continue
		}
		for _, rec := range r.tape[a] {
			if rec.Offset == 0 || len(logs) == 0 {
				logs = append(logs, nil)
			}
			logs[len(logs)-1] = append(logs[len(logs)-1], rec)
		}
	}
	return logs
}

// lifeUpTo returns the records of one life, up to and including log[index].
func lifeUpTo(log []record, index int64) []record {
	return log[index-log[index].Offset : index+1]
}

func (r *run) removalsOf(a address) []removal {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.removals[a]
}

// absentAt reports whether a had no log at some time when its tape had this length.
func (r *run) absentAt(a address, length int64) bool {
	endsThere := func(removed removal) bool { return removed.last.index == length-1 }
	return length == 0 || slices.ContainsFunc(r.removalsOf(a), endsThere)
}

// advance notes that a probe has the records of a before the index next, and returns the previous such index.
func (r *run) advance(probe string, a address, next int64) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous := r.probed[probe+a.String()]
	r.probed[probe+a.String()] = max(previous, next)
	return previous
}
