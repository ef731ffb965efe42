// Package sheets keeps a durable write queue in a Google spreadsheet and applies it to tables in
// the same file: exactly once, in order, from any number of processes. It has been tested only
// against a fake, never the live service; see Assumptions.
//
// A [Transaction] is first committed to the queue, then applied to the tables:
//
//	queue := sheets.Open(service, spreadsheetID, sheets.Config{Tables: []sheets.Table{
//		{Name: "Users", Key: "id", Columns: []string{"id", "name"}},
//	}})
//	err := queue.Initialize(ctx)
//	outcome, err := queue.Submit(ctx, sheets.Transaction{ID: "t-1", Tasks: []sheets.Task{
//		sheets.Insert("t-1/1", "Users", "id", sheets.Row{"id": "u1", "name": "Ann", "_version": 1}),
//	}})
//
// Package tables offers the same for Go structs.
//
// # Operations
//
//   - Write: [Queue.Submit] commits and applies, batching concurrent callers. [Queue.EnqueueTasks]
//     only commits, and [Receipt.Wait] waits for the final status.
//   - Apply: [Queue.ProcessTaskQueue] or the faster [Queue.ProcessTaskQueueBulk]. [Queue.Run]
//     finishes other processes' work in the background, and [Queue.Resume] does so once.
//   - Read: [Queue.ReadCanonical], [Queue.Lookup], [Queue.ReadTaskQueueStatus], [Queue.Tables].
//   - Maintain: [Queue.SyncProjection] updates a visible sheet, and [Queue.Cleanup] removes old
//     rows.
//   - Repair: [Queue.Examine] reports damage, [Queue.Reset] retries a failed transaction,
//     [Queue.Discard] abandons one, and [Queue.RepairFence] replaces a broken fence.
//
// # Guarantees
//
// An acknowledged transaction is applied once, atomically across tables and in sequence order, or
// it fails with a [Code] and has no effect. This holds despite lost responses, delayed or
// duplicated requests, crashes and clock skew.
//
// Task IDs are idempotency keys until [Queue.Cleanup] removes their rows. After an unknown outcome,
// resubmit the same transaction from any process. Redacted tasks without a fingerprint are matched
// by ID alone.
//
// # Manual edits
//
// Users may sort and rename visible sheets, and add columns and keyless rows. Edits to a table's
// cells are read back only under an importing [EditPolicy]. Otherwise [Queue.SyncProjection]
// overwrites them and deletes rows with unknown keys.
//
// If rows or columns move during a sync, its write may overwrite or delete the wrong cells. None of
// them is imported, and the table's are repaired. The version history has the others.
//
// Editing an internal sheet is unsafe between a batch's read and write, a window of up to two
// seconds that is usually open under load. Moved rows can cause a lost or duplicated transaction,
// which is later counted in Tampered or Holes of [QueueStatus]. A key overtyped in a hidden table
// may go unnoticed for a thousand tasks or more, during which an insert can duplicate it.
//
// A corrupted queue row fails only its own transaction. A row manually set to done counts as done.
// Use [Queue.Reset] rather than setting a row to pending.
//
// # What blocks the queue
//
// A failed transaction does not block later ones. One that is incomplete, awaiting a retry or
// marked as processing by other software does. Throttling, outages and a full spreadsheet only delay
// a transaction. A process holds no lock or lease, so one that stops blocks no other. A transaction
// that stops every process that starts it stays pending until [Queue.Discard] removes it.
//
// # Concurrency control
//
// Sheets has no conditional writes. Instead, commits are numbered, and each atomic batch creates a
// developer metadata entry whose ID derives from its number. The service rejects duplicate IDs, so
// at most one batch per number is applied. This is the queue's fence.
//
// After an ambiguous response the same bytes are resent. A batch counts as rejected only once an
// empty probe has taken its number, because an earlier copy could still be in flight.
//
// # Assumptions
//
// Safety depends on three properties of the service, none of which is documented: a
// spreadsheet's batches are applied serially, each response is a consistent snapshot, and a
// metadata ID cannot be created twice. It does not depend on fresh reads, error messages, or
// whether a write that got a 429 or 500 was applied. Commits also need the ranges of a response to
// be resolved after their batch has grown the grid, and reads need a range that ends below the grid
// to be cut off.
//
// Confirm them with sheetsq probe even if only one process writes, because a request can race with
// its own resend. If the service applies two racing commits, the queue stops with [CodeFenceBroken],
// and rows may have been overwritten.
//
// Importing edits also assumes that people sort the column _sync_stamp with its rows. A column that
// is added just after a named table may not join it, so extend such a table to include that column.
//
// # Fairness and timeouts
//
// A process runs its operations in FIFO order, except that the syncs and cleanups of [Queue.Run] give
// way to callers. After a commit it yields two seconds for each competing writer it has observed,
// more if there are many or the service is slow. Reads do not wait for writers.
//
// An operation fails after two minutes without progress, retries included; longer operations get
// that much per commit or read. [Queue.Submit] has another minute to apply its transaction, and may
// first wait for the preceding batch. The context bounds everything.
//
// If a Submit or a pipeline's call times out waiting for the quota, its error says "the API quota
// is exhausted", and still matches [context.DeadlineExceeded]. During an outage, the error names
// that instead. [Queue.Congestion] and [Queue.Outage] report both conditions.
//
// # Limits
//
// A cell or payload holds 50,000 characters, and a transaction must fit in a 1.8 MB request. The
// queue paces itself to [Config].Quota, by default to 27 batches a minute of up to 256
// transactions. Queues of one account should share a [Pacer]. No other software may process the same
// queue concurrently.
//
// # Security
//
// Anyone who can open the file can read the payloads of waiting and failed transactions, including
// in hidden sheets and the version history. Payloads are redacted on completion, [Queue.Discard]
// and [Queue.Cleanup]. Errors contain IDs, sheet titles and the service's reason for refusing a
// write, but never payloads or key values.
package sheets
