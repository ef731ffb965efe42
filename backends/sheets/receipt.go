package sheets

// Receipt says that a transaction is in the queue. Receipts come from [Queue.Submit],
// [Queue.EnqueueTasks] and [Queue.Lookup].
type Receipt struct {
	TransactionID string
	// Sequence is the number of the first task of the transaction. Transactions are applied in this
	// order.
	Sequence int64
	// Verdict is the transaction's status when the receipt was made.
	Verdict Verdict

	queue *Queue
}

// Verdict is the status of a transaction.
type Verdict struct {
	// Status is StatusDone, StatusFailed, or StatusPending until the transaction ends. The zero
	// value means unknown.
	Status Status
	// Code says why a transaction failed. It is empty for the others.
	Code Code
}

// String returns the status, followed by the code in parentheses if there is one.
func (v Verdict) String() string {
	if v.Code == "" {
		return string(v.Status)
	}
	return string(v.Status) + " (" + string(v.Code) + ")"
}

// Final reports whether the transaction has ended. Only [Queue.Reset] can change the verdict after
// that.
func (v Verdict) Final() bool { return v.Status.terminal() }

// verdictOf returns the verdict of a transaction whose tasks are facts.
func verdictOf(facts []taskFact) Verdict {
	v := Verdict{Status: StatusDone}
	for _, fact := range facts {
		switch {
		case !fact.status.terminal():
			return Verdict{Status: StatusPending}
		case fact.status == StatusFailed:
			v = Verdict{Status: StatusFailed, Code: Code(fact.code)}
		}
	}
	return v
}
