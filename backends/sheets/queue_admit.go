package sheets

import "slices"

// answer is the result of step for one transaction: its receipt, or why it is refused.
type answer struct {
	Receipt
	refused *Error
}

// enqueued is a transaction that step accepted, with the sequence of its first task.
type enqueued struct {
	tx       Transaction
	sequence int64
}

// step assigns a sequence to each task of a new transaction. It returns the old receipt for one
// that the queue holds already, and a refusal for one that clashes with the queue.
func step(st *state, tx Transaction) (*state, answer, bool) {
	if receipt, known := st.replay(tx); known != nil {
		return st, answer{refused: known}, false
	} else if receipt != nil {
		return st, answer{Receipt: *receipt}, false
	}
	if err := st.admit(tx); err != nil {
		return st, answer{refused: err}, false
	}
	next := *st
	first := st.counter + 1
	next.counter += int64(len(tx.Tasks))
	next.added = append(st.added[:len(st.added):len(st.added)], enqueued{tx, first})
	return &next, answer{Receipt: Receipt{
		TransactionID: tx.ID, Sequence: first, Verdict: Verdict{Status: StatusPending},
	}}, true
}

// replay returns the receipt of a transaction that the queue holds already, or the refusal of one
// that has ids in common with it but differs. It returns neither for a new transaction.
func (s *state) replay(tx Transaction) (*Receipt, *Error) {
	for _, e := range s.added {
		if e.tx.ID != tx.ID {
			continue
		}
		if !sameTasks(e.tx, tx) {
			return nil, &Error{Code: CodeDuplicateTransaction, Transaction: tx.ID, Detail: "its id is taken by another transaction"}
		}
		return &Receipt{TransactionID: tx.ID, Sequence: e.sequence, Verdict: Verdict{Status: StatusPending}}, nil
	}
	facts := s.index.transaction(tx.ID)
	if len(facts) == 0 {
		return nil, nil
	}
	for i, task := range tx.Tasks {
		fact, known := s.index.task(task.ID)
		replayed := known && fact.transaction == tx.ID &&
			(fact.fingerprint == fingerprint(tx.ID, i, task) || fact.fingerprint == legacyMarker+task.ID)
		switch {
		case known && !replayed:
			return nil, &Error{Code: CodeDuplicateTask, Transaction: tx.ID, Task: task.ID, Detail: "its id is taken by another task"}
		case !known:
			return nil, &Error{Code: CodeDuplicateTransaction, Transaction: tx.ID, Task: task.ID, Detail: "the queue holds the transaction without this task"}
		}
	}
	if len(facts) != len(tx.Tasks) {
		return nil, &Error{Code: CodeDuplicateTransaction, Transaction: tx.ID, Detail: "the queue holds it with other tasks"}
	}
	return &Receipt{TransactionID: tx.ID, Sequence: facts[0].sequence, Verdict: verdictOf(facts)}, nil
}

func sameTasks(a, b Transaction) bool {
	if len(a.Tasks) != len(b.Tasks) {
		return false
	}
	for i := range a.Tasks {
		if fingerprint(a.ID, i, a.Tasks[i]) != fingerprint(b.ID, i, b.Tasks[i]) {
			return false
		}
	}
	return true
}

// admit returns why a new transaction is refused: its ids are taken, a table of it is not set up,
// or the transaction that it depends on is not in the queue. It returns nil if it is not.
func (s *state) admit(tx Transaction) *Error {
	at := func(err *Error, task Task) *Error {
		err.Transaction, err.Task = tx.ID, task.ID
		return err
	}
	for _, task := range tx.Tasks {
		_, known := s.index.task(task.ID)
		if known || s.adds(task.ID) {
			return at(&Error{Code: CodeDuplicateTask, Detail: "its id is taken by another task"}, task)
		}
		sheets, err := s.meta.ready(task.Sheet)
		if err == nil {
			err = sheets.admit(task)
		}
		if err != nil {
			return at(err, task)
		}
	}
	if tx.DependsOn != "" && len(s.index.transaction(tx.DependsOn)) == 0 && !s.addsTransaction(tx.DependsOn) {
		return at(&Error{Code: CodeDependencyFailed, Detail: "the transaction it depends on is not in the queue"}, Task{})
	}
	return nil
}

func (s *state) adds(task string) bool {
	return slices.ContainsFunc(s.added, func(e enqueued) bool {
		return slices.ContainsFunc(e.tx.Tasks, func(t Task) bool { return t.ID == task })
	})
}

func (s *state) addsTransaction(id string) bool {
	return slices.ContainsFunc(s.added, func(e enqueued) bool { return e.tx.ID == id })
}
