package outbox

import (
	"reflect"
	"slices"

	"github.com/goferry/goferry/internal/base/deepcopy"
	"github.com/goferry/goferry/internal/base/jsonvalue"
	"github.com/goferry/goferry/internal/base/landed"
)

// This file gives a batch the results of single inputs, even if the step changes its state in place. A flat state does not
// need it. See outbox/DESIGN.md#a-batch-gives-the-results-of-single-inputs.

// batch is one attempt to apply some inputs to the record that was read.
type batch[S, I, Row any] struct {
	*landed.Batch[I, Record[S, Row], Result[Row]]

	p      *pipeline[S, I, Row]
	read   Record[S, Row]
	backup deepcopy.Backup // of the inputs' memory that the state can take over
}

// stepBatch is the fold's stepper.
func (p *pipeline[S, I, Row]) stepBatch(read Record[S, Row], inputs *landed.Batch[I, Record[S, Row], Result[Row]]) Record[S, Row] {
	b := batch[S, I, Row]{Batch: inputs, p: p, read: read}
	if !read.canRewind() {
		for i := range b.Inputs {
			b.step(&read, i)
		}
		return read
	}

	b.backup = p.memory.Backup(reflect.ValueOf(b.Inputs))
	defer b.restoreAfterPanic()

	next, ok := b.stepTogether()
	if !ok && !b.Guessed {
		next, ok = b.stepUndoingRejections()
	}
	if ok {
		return next
	}

	b.backup.Restore()
	if b.Guessed {
		clear(b.Changed) // The fold reads, and starts again.
		return read
	}
	return b.stepSingly()
}

// restoreAfterPanic keeps the other inputs fit for another batch.
func (b *batch[S, I, Row]) restoreAfterPanic() {
	if b.Stepping > 0 {
		b.backup.Restore()
	}
}

// step applies the input at index i to *record, unless its result is kept. It reports whether the input was rejected.
func (b *batch[S, I, Row]) step(record *Record[S, Row], i int) (rejected bool) {
	if b.Kept[i] {
		return false
	}
	b.Step(record, i)
	return !b.Changed[i] && !b.Outs[i].Duplicate
}

// stepTogether applies all inputs to one state, which is right unless a rejection leaves a trace in it, or the step changes
// the memory of an input or of an earlier rejection. It returns false if it finds any of those.
func (b *batch[S, I, Row]) stepTogether() (next Record[S, Row], ok bool) {
	next = b.read
	var clean shadow[S, Row]
	var quoted []deepcopy.Backup // what the rejections refer to
	rejections := 0

	for i := range b.Inputs {
		rejected := b.step(&next, i)
		if b.Guessed && !b.Changed[i] {
			return next, false
		}
		if !rejected {
			continue
		}

		if backup, found := b.p.memory.BackupError(b.Outs[i].Rejection); found {
			quoted = append(quoted, backup)
		}

		// The last comparison alone would miss a trace that has misled a rejection, and that an accepted input has overwritten.
		rejections++
		if rejections == 1 && !b.agrees(&clean, next, i+1) {
			return next, false
		}
	}

	if slices.ContainsFunc(quoted, func(backup deepcopy.Backup) bool { return backup.Changed() }) {
		return next, false
	}
	if rejections > 1 {
		return next, b.agrees(&clean, next, len(b.Inputs))
	}
	return next, !b.backup.Changed()
}

// shadow is a second record, which gets only the accepted inputs. The zero value has not been started.
type shadow[S, Row any] struct {
	record Record[S, Row]
	end    int // It has had the inputs before this index.
}

// agrees advances clean to the input before end, and reports whether that gives the same rows, and the state of record.
func (b *batch[S, I, Row]) agrees(clean *shadow[S, Row], record Record[S, Row], end int) bool {
	if b.backup.Changed() {
		return false
	}

	if clean.end == 0 {
		var err error
		clean.record, err = b.p.rewound(b.read)
		if err != nil {
			return false
		}
	}

	for i := clean.end; i < end; i++ {
		if !b.Changed[i] {
			continue
		}

		first := b.Outs[i]
		b.Step(&clean.record, i)
		if !b.Changed[i] || !b.p.isBounded(&first.Row) || !reflect.DeepEqual(&first.Row, &b.Outs[i].Row) {
			return false
		}
	}
	clean.end = end

	if b.p.memory.Unbounded() && !b.p.isBounded(&record.State) {
		return false
	}
	return reflect.DeepEqual(&clean.record.State, &record.State)
}

// stepUndoingRejections starts again after each rejection: from the state that it has saved at the rejection before, and without
// the rejected input. It returns false if the step changes an input's memory, because that input cannot be applied twice.
func (b *batch[S, I, Row]) stepUndoingRejections() (Record[S, Row], bool) {
	saved, start := b.read, 0 // saved is the record ahead of the input at start.
	rejected := len(b.Inputs) // The input that is known to be rejected, if it is less.
	var noted batchRejections // What the record had noted once it had rejected that input.

	for !b.backup.Changed() {
		next, err := b.p.rewound(saved)
		if err != nil {
			return b.refuse(err), true
		}

		// An impure step may reject another input this time.
		end := b.stepUntilRejection(&next, start, rejected)
		if end == rejected && end < len(b.Inputs) {
			if slices.Contains(b.Changed[start:end], true) {
				saved, err = b.p.saved(next)
			}
			if err != nil {
				return b.refuse(err), true
			}

			start = end + 1
			saved.rejected, next.rejected = noted, noted
			end = b.stepUntilRejection(&next, start, len(b.Inputs))
		}

		if end == len(b.Inputs) {
			return next, !b.backup.Changed()
		}
		rejected, noted = end, next.rejected
	}
	return b.read, false
}

// stepUntilRejection applies the inputs from start to before end. It returns the index of the first that is rejected, or end.
func (b *batch[S, I, Row]) stepUntilRejection(record *Record[S, Row], start, end int) int {
	for i := start; i < end; i++ {
		if b.step(record, i) {
			return i
		}
	}
	return end
}

// stepSingly gives each input a state from the codec, as a batch of its own would.
func (b *batch[S, I, Row]) stepSingly() Record[S, Row] {
	saved := b.read
	next, err := b.p.rewound(saved)

	for i := 0; err == nil && i < len(b.Inputs); i++ {
		b.step(&next, i)
		saved.rejected = next.rejected
		if b.Changed[i] {
			saved, err = b.p.saved(next)
		}
		if err == nil {
			next, err = b.p.rewound(saved)
		}
	}

	if err != nil {
		return b.refuse(err)
	}
	return next
}

// refuse returns a record that the commit refuses, because a state within the batch cannot be stored. A ferry then splits the
// batch until it has the input that has made that state.
func (b *batch[S, I, Row]) refuse(cause error) Record[S, Row] {
	for i, kept := range b.Kept {
		b.Changed[i] = !kept
	}

	refused := b.read
	refused.refusal = unencodable(cause)
	return refused
}

// isBounded reports whether the target of pointer is small and shallow enough to be copied or compared. The commit refuses
// any other value.
func (p *pipeline[S, I, Row]) isBounded(pointer any) bool {
	return jsonvalue.CheckBounds(reflect.ValueOf(pointer).Elem(), p.config.hugeBytes()) == nil
}
