package kit

import "context"

// script is a session with two writers.
type script struct {
	*session
	ctx       context.Context
	law       Law
	w1, w2    *writer
	impatient func() <-chan struct{} // Nil means no timeout.
}

// writer is a process that does what a script says.
type writer struct {
	s     *script
	store *Store
	name  string
}

// held is a record, and the state at which it was seen.
type held struct {
	record any
	at     stamp
}

func (w *writer) at(at stamp) Do {
	return func(ctx context.Context, op Op) error { return w.s.perform(ctx, w.name, op, "", at) }
}

func (w *writer) read() held {
	record, _ := w.store.read(w.at(w.s.state.stamp), w.s.ctx, w.s.key)
	return held{record, w.s.state.stamp}
}

// next applies inputs to a record.
func (w *writer) next(record any, ns ...int) any {
	for _, n := range ns {
		if next, changed := w.store.Step(record, w.s.key, n); changed {
			record = next
		}
	}
	return record
}

// commit commits inputs on the record that was read. It returns the record as stored, or read if
// the commit failed.
func (w *writer) commit(read held, ns ...int) held {
	if w.s.broken != nil {
		return read
	}
	stored, err := w.store.write(w.at(read.at), w.s.ctx, w.s.key, read.record, w.next(read.record, ns...))
	if err != nil {
		return read
	}
	return held{stored, w.s.afterCommit(read.at)}
}

// mayProject reports whether a pipeline would project record. A commit that has nothing to project may
// leave it without a marker.
func (w *writer) mayProject(record held) bool {
	return w.s.broken == nil && w.store.Pending(record.record)
}

func (w *writer) project(record held) {
	if w.mayProject(record) {
		w.store.Project(w.at(record.at), w.s.ctx, w.s.key, record.record)
	}
}

// settle projects without a look at which rows are missing.
func (w *writer) settle(record held) {
	if w.store.Checkpointed {
		w.putRows(record) // No fence refuses the clear, which relies on its caller for the rows.
	}
	if w.mayProject(record) {
		w.settleAnyway(record)
	}
}

// settleAnyway is settle, also for a record that is not pending.
func (w *writer) settleAnyway(record held) {
	switch {
	case w.s.broken != nil:
	case w.store.Rows == nil:
		w.store.Project(w.at(record.at), w.s.ctx, w.s.key, record.record)
	default:
		w.store.clear(w.at(record.at), w.s.ctx, w.s.key, record.record)
	}
}

// putRows puts every row of record, and does not clear its marker.
func (w *writer) putRows(record held) {
	if w.mayProject(record) && w.store.Rows != nil {
		w.store.put(w.at(record.at), w.s.ctx, w.s.key, record.record, w.store.Want(record.record))
	}
}

func (w *writer) remove(record held) {
	if w.s.broken != nil {
		return
	}
	w.at(record.at)(w.s.ctx, w.store.deleteOp(w.s.key, record.record))
}

func (w *writer) park(record held) {
	if w.mayProject(record) {
		w.at(record.at)(w.s.ctx, w.store.parkOp(w.s.key, record.record))
	}
}

// blame names the law of the script as the one that was broken, unless the session has found the cause.
func (s *script) blame() {
	if s.broken != nil && !s.broken.Law.namesCause() {
		s.broken.Law = s.store.withoutVainAdvice(s.law)
	}
}

// listTwice lists the pending keys twice. If only the second listing is wrong, the first has
// changed something.
func (s *script) listTwice() {
	s.checkIndex(s.ctx)
	if s.broken != nil {
		return
	}
	if s.checkIndex(s.ctx); s.broken != nil {
		s.broken.Law = Cursor
	}
}

// other returns a script on another key of the store.
func (s *script) other() *script {
	o := &script{session: newSession(s.store), ctx: s.ctx, law: s.law}
	o.w1, o.w2 = &writer{o, s.store, "w1"}, &writer{o, s.store, "w2"}
	return o
}

// adopt copies the violation that another script has found, if there is one.
func (s *script) adopt(other *script) {
	if s.broken == nil {
		s.broken = other.broken
	}
}
