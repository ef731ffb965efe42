package sheets

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// storedRetention is the row of the meta sheet with the MinRetention of a program, which the cleanups of
// other processes respect.
type storedRetention struct {
	Nanoseconds time.Duration `json:"nanoseconds"`
}

// retention returns the stored MinRetention, or 0 if there is none.
func (m *metaSheet) retention() (time.Duration, *Error) {
	var stored storedRetention
	_, invalid := m.load(retentionKey, &stored)
	return stored.Nanoseconds, invalid
}

// retentionToStore returns the row that [Queue.Initialize] writes for opts, or "" for none. Only a retention
// above the default adds the row, because a full spreadsheet has no room for it and needs a shorter one.
func (m *metaSheet) retentionToStore(opts *CleanupOptions) string {
	if opts == nil || opts.MinRetention == 0 {
		return ""
	}

	_, exists := m.rows[retentionKey]
	if !exists && opts.MinRetention <= defaultRetention {
		return ""
	}
	return jsonText(storedRetention{opts.MinRetention})
}

// withDefaults returns the options of a cleanup that keeps transactions at least for the stored retention.
func (o CleanupOptions) withDefaults(stored time.Duration) CleanupOptions {
	o.MinRetention = max(cmp.Or(o.MinRetention, defaultRetention), stored)
	o.RedactFailedAfter = cmp.Or(o.RedactFailedAfter, o.MinRetention)
	return o
}

// checkRetention returns an error if the caller has asked for less than the stored retention.
func (q *Queue) checkRetention(ctx context.Context, asked time.Duration) error {
	st, err := q.read(ctx)
	if err != nil {
		return err
	}

	stored, invalid := st.meta.retention()
	if invalid != nil {
		return invalid
	}
	if asked < stored {
		return &Error{Code: CodeConfiguration, Detail: fmt.Sprintf("a program needs its transactions for %v, to detect duplicates; "+
			"ask for at least that, or shorten its Config.Cleanup.MinRetention and call Initialize", stored)}
	}
	return nil
}
