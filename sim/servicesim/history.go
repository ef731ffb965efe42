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
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/sim/internal/picture"
)

// build returns the build of a service that a process with this setup runs, or nil.
func (r *run) build(service string, s setup) Service {
	for _, builds := range r.services {
		if builds[0].name() == service {
			return s.buildOf(builds)
		}
	}
	return nil
}

// marks returns the checkpoints of a, as an operator would look them up.
func (r *run) marks(a address) []backends.Mark {
	shared, _ := r.engines.LoadOrStore(a.service, memengine.New())
	log, _ := shared.(memengine.Engine).ReadMarks(context.Background(), a.key)
	return log.Marks
}

// database is the store of a run as one process sees it.
type database struct {
	run *run
	*process
}

func (d database) Kind(name string) durable.Kind {
	shared, _ := d.run.engines.LoadOrStore(name, memengine.New())
	e := engine{shared.(memengine.Engine), d, name}
	if d.run.watch != nil {
		return durable.LogsOnly(d.run.watch(e))
	}
	return durable.LogsOnly(e)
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
	// Retention is not safe against a write that recreates a removed log, or adds a timer, after a
	// long delay (law RetentionRepeatsNoDelivery).
	recreates := fence == 0 && len(e.run.tape[address{e.service, key}]) > 0
	if e.beforePause.Load() && (recreates || e.addsTimers(added)) {
		return 0, nil, &backends.Error{Op: "commit", Key: key, Class: backends.ErrConflict}
	}
	added = e.asOldTimers(added)
	fence, marks, err := e.Engine.CommitLog(ctx, key, fence, state, added)
	by := e.run.build(e.service, e.setup)
	for i := 0; err == nil && i < len(added); i++ {
		a, r := address{e.service, key}, record{Key: key, ID: added[i].ID, Offset: added[i].Pos, Entry: parse[envelope.Entry](added[i].Body), by: by}
		r.index, r.committed = int64(len(e.run.tape[a])), time.Now()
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

// addsTimers reports whether added are the entries of a slot.
func (e engine) addsTimers(added []durable.StoredEntry) bool {
	return strings.HasPrefix(added[0].ID, envelope.TimerPrefix) && e.run.build(e.service, e.setup) == nil
}

// asOldTimers returns the entries of a slot as release 0.6 stores them, without the sending entry,
// if the process imitates that release. e.run.mu is held.
func (e engine) asOldTimers(added []durable.StoredEntry) []durable.StoredEntry {
	if !e.run.hostile || !e.oldTimers || !e.addsTimers(added) {
		return added
	}

	added = slices.Clone(added)
	for i, stored := range added {
		entry := parse[envelope.Entry](stored.Body)
		timer := parse[envelope.Timer]([]byte(entry.Command.Data))
		timer.Cause = envelope.Cause{}
		entry.Command.Data = encode(timer)
		added[i].Body = []byte(encode(entry))
		e.run.causeless[timer.ID] = true
	}
	return added
}

// lacksCause reports whether id is that of the reply to a timer from asOldTimers.
func (r *run) lacksCause(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.causeless[strings.TrimSuffix(id, envelope.ReplySuffix)]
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

// noteStopped is note between two bubbles, where the clock is the real one.
func (r *run) noteStopped(format string, args ...any) {
	inBubble(r.t, r.now, func() { r.note("p1", picture.Crash, "", format, args...) })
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
