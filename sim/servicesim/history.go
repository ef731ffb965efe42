package servicesim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/memengine"
	"github.com/goferry/goferry/sim/internal/picture"
)

type address struct{ service, key string }

func (a address) String() string { return a.service + "/" + a.key }

// record is an entry as it was committed, and a line of a recording.
type record struct {
	Key, ID string
	Offset  int64
	Entry   *envelope.Entry
	Head    *envelope.Head `json:",omitempty"` // of the last entry of a commit

	by Service // the build that committed it
}

func (r record) row() envelope.Row { return envelope.Row{Pos: r.Offset, ID: r.ID, Entry: r.Entry} }
func (r record) result() string    { return show(r.Entry.Events...) + r.Entry.Rejection }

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

// build returns the build of a service that a process with this setup runs, or nil.
func (r *run) build(service string, s setup) Service {
	for _, builds := range r.services {
		if builds[0].name() == service {
			return s.buildOf(builds)
		}
	}
	return nil
}

func (r *run) log(a address) []record {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tape[a]
}

// logs returns those of a service in the order of their keys.
func (r *run) logs(service string) (logs [][]record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for a, log := range r.tape {
		if a.service == service {
			logs = append(logs, log)
		}
	}
	slices.SortFunc(logs, func(a, b []record) int { return strings.Compare(a[0].Key, b[0].Key) })
	return logs
}

// advance notes that a probe has the entries of a before next, and returns the previous such offset.
func (r *run) advance(probe string, a address, next int64) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous := r.probed[probe+a.String()]
	r.probed[probe+a.String()] = max(previous, next)
	return previous
}

// database is the store of a run as one process sees it.
type database struct {
	run *run
	*process
}

func (d database) Kind(name string) durable.Kind {
	shared, _ := d.run.engines.LoadOrStore(name, memengine.New())
	return durable.LogsOnly(engine{shared.(memengine.Engine), d, name})
}

// engine writes the tape and the history.
type engine struct {
	memengine.Engine
	database
	service string
}

func (e engine) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	e.run.mu.Lock()
	defer e.run.mu.Unlock()
	// Retention is not safe against a write that recreates a removed log after a long delay (L112).
	if e.beforePause.Load() && fence == 0 && len(e.run.tape[address{e.service, key}]) > 0 {
		return 0, nil, &backends.Error{Op: "commit", Key: key, Class: backends.ErrConflict}
	}
	fence, marks, err := e.Engine.CommitLog(ctx, key, fence, state, added)
	by := e.run.build(e.service, e.setup)
	for i := 0; err == nil && i < len(added); i++ {
		a, r := address{e.service, key}, record{Key: key, ID: added[i].ID, Offset: added[i].Pos, Entry: parse[envelope.Entry](added[i].Body), by: by}
		step := picture.Step{Lane: e.name, Kind: picture.Write, Does: fmt.Sprintf("commit %s/%v", e.service, r)}
		if i == len(added)-1 {
			r.Head = parse[envelope.Head](state)
			step.Store = []string{fmt.Sprintf("v%d %s", r.Head.Version, r.Head.State)}
		}
		e.run.tape[a] = append(e.run.tape[a], r)
		e.run.commits.Add(1)
		if r.by != nil { // Timers and retention have logs of their own.
			e.run.append(step)
			e.run.reached.addEntry(e.service, r)
		}
	}
	return fence, marks, err
}

func (e engine) TrimLog(ctx context.Context, key string, before int64) (int64, string, error) {
	if e.failTrims { // Package faults does not reach trims.
		e.run.note(e.name, picture.Trouble, "throttled", "trim %s", key)
		return 0, "", &backends.Error{Op: "trim", Key: key, Class: backends.ErrRefused, Err: faults.ErrThrottled}
	}
	return e.Engine.TrimLog(ctx, key, before)
}

func (e engine) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	mark, err := e.Engine.MoveMark(ctx, key, read, move)
	if err == nil && (move.Stall != "" || read.View == "Kit.View" && mark.Shown > read.Shown) {
		e.run.note(e.name, picture.Write, move.Stall, "checkpoint %s/%s of %s at #%d", e.service, key, read.View, mark.Shown)
	}
	return mark, err
}

func (e engine) ListBehind(ctx context.Context, view string, parked bool, from string) ([]string, string, error) {
	stagger(e.name + e.service + view)
	keys, next, err := e.Engine.ListBehind(ctx, view, parked, from)
	slices.Sort(keys) // They are in map order.
	return keys, next, err
}

func (r *run) note(who string, kind picture.Kind, result, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	result, _, _ = strings.Cut(result, "\n")
	r.append(picture.Step{Lane: who, Kind: kind, Does: fmt.Sprintf(format, args...), Event: result})
}

// append omits the repetitions of a failing call. r.mu is held.
func (r *run) append(s picture.Step) {
	same := func(old picture.Step) bool { return old.Lane == s.Lane && old.Does == s.Does && old.Event == s.Event }
	if s.Kind == picture.Other || !slices.ContainsFunc(r.history[max(len(r.history)-3, 0):], same) {
		r.history, r.times = append(r.history, s), append(r.times, time.Since(origin).Round(time.Millisecond))
	}
}

// explain returns the text of the failure, and draws it into a new file.
func (r *run) explain(test string) string {
	p := picture.Picture{Title: test, About: []string{"To fix: " + r.broken.fix}, Law: r.broken.name, Broken: r.broken.text, Steps: r.history}
	var rows [][]string
	for i, s := range r.history {
		if !slices.Contains(p.Lanes, s.Lane) {
			p.Lanes = append(p.Lanes, s.Lane)
		}
		rows = append(rows, []string{r.times[i].String(), s.Lane, s.Does, s.Event + strings.Join(s.Store, "")})
	}
	text := fmt.Sprintf("%v\n%s", r.broken, picture.Text([]string{"time", "who", "does", "result"}, rows))
	file, err := os.CreateTemp("", "goferry-history-*.html")
	if err != nil || errors.Join(p.HTML(file), file.Close()) != nil {
		return text + "The picture could not be written."
	}
	return text + "Picture: " + file.Name()
}

func encode[T any](value T) envelope.JSON {
	encoded, err := json.Marshal(&value)
	if err != nil { // A service stores such a state only if it is the zero value.
		return envelope.ZeroState
	}
	return envelope.JSON(encoded)
}

func parse[T any](stored []byte) *T {
	value := new(T)
	return must(value, json.Unmarshal(stored, value))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(fmt.Errorf("servicesim: %w", err))
	}
	return value
}
