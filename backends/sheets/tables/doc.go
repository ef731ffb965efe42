// Package tables maps Go structs to the tables of a Google spreadsheet, on top of the write queue
// of package sheets.
//
//	type User struct {
//		tables.Model `sheet:"Users"`
//		Email        string    `sheet:"email,key"`
//		Name         string    `sheet:"name"`
//		Left         time.Time `sheet:"left,optional"`
//	}
//
//	queue := sheets.Open(service, id, sheets.Config{Tables: []sheets.Table{tables.Schema[User]()}})
//	err := queue.Initialize(ctx)
//	db := tables.NewDB(queue)
//	users := tables.Of[User](db)
//	ann, err := users.Find(ctx, "ann@example.com")
//
// # Structs
//
// The tag of the embedded [Model] names the table, and field tags name columns. An untagged field
// uses its own name, and "-" omits it. Options follow the column name:
//
//   - key: the primary key. Each struct has exactly one.
//   - optional: a blank cell is the zero value. Non-text columns that are added later need this.
//
// Fields may be strings, bools, integers, floats, or types such as time.Time that implement
// [encoding.TextMarshaler] and [encoding.TextUnmarshaler]. Embedded structs are flattened. A value
// that no cell can hold, such as an integer beyond 2^53, is rejected before anything is written.
// [Of] and [Schema] panic on unsupported structs.
//
// # Transactions
//
// [DB.Transact] applies its function's writes atomically across tables:
//
//	err := db.Transact(ctx, func(tx *tables.Tx) error {
//		ann, err := users.In(tx).Find(ctx, "ann@example.com")
//		if err != nil {
//			return err
//		}
//		ann.Name = "Anna"
//		return errors.Join(users.In(tx).Update(ctx, ann), orders.In(tx).Insert(ctx, &Order{Number: 7}))
//	})
//
// Writes to the same row are merged: insert then update is an insert, insert then delete is
// nothing, and delete then insert or update is an update.
//
// Concurrency control is optimistic. An object is written only if its row still has the version
// that was read; otherwise nothing is written and the error is a [*ConflictError]. Call Transact
// again with a function that rereads the row.
//
// Two conflicts are not detected: changes to rows that the transaction only reads (write skew), and
// a row that was deleted and reinserted, because its version restarts.
//
// # Reads
//
// Reads return applied rows only, cached for up to 5 seconds ([CacheFor]). A write through the same
// [DB] invalidates the table's cache, so a process reads its own writes. [Table.AtLeast] reads the
// effects of a given transaction, and [Table.FindPending] reads queued writes.
//
// [Table.Find], [Table.Update] and [Table.Delete] read only their rows, and concurrent callers share
// one request. The whole table is read on first use, by [Table.All] and [Table.Count], by Find in a
// transaction (see [ReadByRow]), and after three reads by key in quick succession without a write.
//
// # Errors
//
// Errors are this package's or an [*sheets.Error]. Decoding errors name the sheet, row and column.
// Messages never contain keys or values.
//
// # Times
//
// A time.Time is stored as ISO text. It also reads a date cell, whose wall clock is taken as UTC, and
// an update keeps that a date cell unless the new time has an offset or is finer than a millisecond.
// A date cell that is adopted from a visible sheet is read in the spreadsheet's time zone instead.
// ISO text has no seconds in an offset, so a time with such an offset, as in most zones before 1900, is stored in UTC.
package tables
