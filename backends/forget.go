package backends

// StepForgetting is [Step] for a [RowStore] whose records do not keep every entry. Once all rows of
// a record are in the view, its next change first calls forget, which returns the body without
// their entries.
//
//	backends.StepForgetting(book, func(a Account) Account {
//		a.Entries = nil // What remains: a balance, and the IDs to detect duplicates.
//		return a
//	})
//
// Never drop entries in step. It cannot tell whether their rows are in the view, and a row whose
// entry is dropped too early is lost without a trace. forget is safe because it is not called while
// the record is pending.
//
//   - The step must detect duplicates of dropped entries from what remains.
//     An undetected duplicate is applied again: its row is unchanged, because the view has its ID,
//     but a balance in the body counts it twice.
//   - The view holds the only copy of dropped entries. Its rows must not be deleted, and it cannot
//     be rebuilt from the records.
//   - A pending record drops nothing. It grows while the view is down, or while a row fails
//     permanently. If single rows of a busy key are often throttled, retry them in put; otherwise
//     the record is almost always pending.
func StepForgetting[B, I, O any](
	step func(body B, input I) (next B, output O, changed bool), forget func(body B) B,
) func(Record[B], I) (Record[B], O, bool) {
	onRecords := Step(step)
	return func(record Record[B], input I) (Record[B], O, bool) {
		short := record
		if !record.Behind {
			short.Body = forget(record.Body)
		}
		next, output, changed := onRecords(short, input)
		if !changed {
			return record, output, false
		}
		return next, output, true
	}
}
