package sheets

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

// Operation is what a task does to one row of a canonical sheet.
type Operation string

// The operations.
const (
	OpInsert Operation = "insert"
	OpUpdate Operation = "update"
	OpDelete Operation = "delete"
)

// versionHeader is the column by which updates and deletions of a row find out whether it has
// changed.
const versionHeader = "_version"

// Row holds the fields of a row of a table by header, the key and _version included. Values are
// strings, bools, nil, or numbers that a float64 holds exactly. A task with text that is not UTF-8
// is rejected. A type whose MarshalJSON computes its text must check that itself, or repair it with
// [strings.ToValidUTF8].
type Row = map[string]any

// Task changes one row of a table. Make one with [Insert], [Update] or [Delete]. The queue checks
// every task when it is enqueued, also one that was filled in by hand.
type Task struct {
	// ID is the task's idempotency key. It must be unique in the spreadsheet.
	ID        string
	Operation Operation
	// Sheet is the name of the table, KeyHeader the header of its key column, and KeyValue the key
	// of the row as text.
	Sheet, KeyHeader, KeyValue string
	// ExpectedVersion is the _version that the row must have for an update or a delete. It is nil
	// for an insert.
	ExpectedVersion *float64
	// Payload is the JSON text of the operation: {"row":{...}},
	// {"expectedVersion":1,"rowToWrite":{...}} or {"expectedVersion":1,"rowToDelete":{...}}. A
	// repeated task must have the same bytes.
	Payload string
}

// Transaction is a group of tasks that are applied together or not at all.
type Transaction struct {
	// ID must be unique in the spreadsheet. A repeated transaction has the same ID and the same
	// tasks in the same order.
	ID    string
	Tasks []Task
	// DependsOn is the id of a transaction that must be done before this one runs. It must be in
	// the queue already, or come earlier in the same call. If it fails, so does this one. Default
	// none.
	DependsOn string
}

func (t Transaction) id() string { return t.ID }

// copied returns t with strings of its own. The queue remembers its rows and IDs long after the call, and servers such as
// Fiber reuse the memory of a request's strings.
func (t Transaction) copied() Transaction {
	t.ID = strings.Clone(t.ID)
	t.DependsOn = strings.Clone(t.DependsOn)
	t.Tasks = slices.Clone(t.Tasks)

	for i := range t.Tasks {
		task := &t.Tasks[i]
		for _, text := range []*string{&task.ID, (*string)(&task.Operation), &task.Sheet, &task.KeyHeader, &task.KeyValue, &task.Payload} {
			*text = strings.Clone(*text)
		}
	}
	return t
}

// Insert returns a task that adds a row. It fails with [CodeConflict] if the key exists. If row
// cannot be encoded as JSON, the task is rejected when it is enqueued.
func Insert(id, sheet, keyHeader string, row Row) Task {
	return newTask(id, OpInsert, sheet, keyHeader, row, nil, map[string]any{"row": row})
}

// Update returns the task that replaces the given fields of a row and keeps the others. It fails
// with [CodeConflict] unless the row is at version expected. row["_version"] is the new version,
// and must be higher.
func Update(id, sheet, keyHeader string, expected float64, row Row) Task {
	return newTask(id, OpUpdate, sheet, keyHeader, row, &expected,
		map[string]any{"expectedVersion": expected, "rowToWrite": row})
}

// Delete returns a task that removes a row. It fails with [CodeConflict] unless the row is at
// version expected. Pass all fields of the row as last read: if other software is interrupted while
// applying the task, recovery uses them to tell whether the row has changed. If they do not fit in
// one cell, the task holds only the key.
func Delete(id, sheet, keyHeader string, expected float64, row Row) Task {
	task := func(row Row) Task {
		return newTask(id, OpDelete, sheet, keyHeader, row, &expected,
			map[string]any{"expectedVersion": expected, "rowToDelete": row})
	}
	if whole := task(row); length(whole.Payload) <= maxCell {
		return whole
	}
	return task(Row{keyHeader: row[keyHeader]})
}

func newTask(id string, op Operation, sheet, keyHeader string, row Row, expected *float64, payload any) Task {
	text := encodePayload(payload) // Nothing if it has no JSON form. The check at the enqueueing then names the task.
	for name, v := range row {
		if !utf8.ValidString(name) || replacesText(v) {
			text = nil // Marshal has replaced the bytes that are no UTF-8.
		}
	}
	key, _ := ecma.String(number(row[keyHeader]))
	return Task{
		ID: id, Operation: op, Sheet: sheet, KeyHeader: keyHeader, KeyValue: key,
		ExpectedVersion: expected, Payload: string(text),
	}
}

// encodePayload returns the JSON of a payload. It escapes <, > and & if the result fits a cell,
// because stored fingerprints cover those bytes.
func encodePayload(payload any) []byte {
	text, _ := json.Marshal(payload)
	if length(string(text)) <= maxCell {
		return text
	}
	var plain bytes.Buffer
	enc := json.NewEncoder(&plain)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(payload) // Marshal has accepted it.
	return bytes.TrimSpace(plain.Bytes())
}

// number returns the float64 that JSON makes of a number, and any other value as it is.
func number(v any) any {
	text, err := json.Marshal(v)
	var f float64
	if err != nil || json.Unmarshal(text, &f) != nil || v == nil {
		return v
	}
	return f
}

// payload is a decoded Task.Payload.
type payload struct {
	fields   Row
	expected *float64
}

// Limits.
const (
	maxCell = 50_000 // characters of a cell, as the service has it
	maxName = 1_000  // characters of an id, a key or a name
	// maxRequest is the size of a request in bytes: 10 % less than the 2 MB that the service
	// advises.
	maxRequest = 1_800_000
)

var errPayload = errors.New("payload does not fit its operation")

// fieldsKey is the key of the fields in the payload of each operation.
var fieldsKey = map[Operation]string{OpInsert: "row", OpUpdate: "rowToWrite", OpDelete: "rowToDelete"}

// decodePayload decodes a payload of any size. Its errors quote nothing of it. Keys count as
// ECMAScript has them, so that another case is another key.
func decodePayload(op Operation, text string) (payload, error) {
	var raw, fields map[string]json.RawMessage
	var expected *float64
	if json.Unmarshal([]byte(text), &raw) != nil {
		return payload{}, errPayload
	}
	version, versioned := raw["expectedVersion"]
	if versioned && json.Unmarshal(version, &expected) != nil || json.Unmarshal(raw[fieldsKey[op]], &fields) != nil || len(fields) == 0 {
		return payload{}, errPayload
	}
	p := payload{fields: make(Row, len(fields)), expected: expected}
	for name, value := range fields {
		v, err := scalar(value)
		if err != nil {
			return payload{}, err
		}
		p.fields[name] = v
	}
	return p, nil
}

// scalar decodes one field. It refuses lists, objects, and integers that a cell would round.
func scalar(raw json.RawMessage) (any, error) {
	var v any
	if err := json.Unmarshal(raw, &v); err != nil {
		return nil, errPayload
	}
	switch v := v.(type) {
	case map[string]any, []any:
		return nil, errors.New("a field is neither text, number, bool nor null")
	case float64:
		integer := !bytes.ContainsAny(raw, ".eE")
		if integer && math.Abs(v) > ecma.MaxSafeInteger {
			return nil, errors.New("an integer is too large for a cell: send it as text")
		}
	}
	return v, nil
}

// check returns why a transaction could not be stored or applied, with the task, or nil.
func (t Transaction) check() *Error {
	refuse := func(code Code, task Task, detail string) *Error {
		return &Error{Code: code, Transaction: t.ID, Task: task.ID, Sheet: task.Sheet, Detail: detail}
	}
	switch {
	case nameProblem(t.ID) != "":
		return &Error{Code: CodeInvalidTask, Detail: "transaction id " + nameProblem(t.ID)}
	case t.DependsOn != "" && nameProblem(t.DependsOn) != "":
		return refuse(CodeInvalidTask, Task{}, "dependsOn "+nameProblem(t.DependsOn))
	case t.DependsOn == t.ID:
		return refuse(CodeInvalidTask, Task{}, "depends on itself")
	case len(t.Tasks) == 0:
		return refuse(CodeInvalidTask, Task{}, "has no tasks")
	}
	seen := map[string]bool{}
	for _, task := range t.Tasks {
		if problem := task.problem(); problem != nil {
			return refuse(problem.Code, task, problem.Detail)
		}
		if seen[task.ID] {
			return refuse(CodeInvalidTask, task, "its id is in the transaction twice")
		}
		seen[task.ID] = true
	}
	if t.weight()+overhead > maxRequest {
		return refuse(CodeTooLarge, Task{}, "does not fit one request")
	}
	return nil
}

// problem returns what is wrong with a task that is to be enqueued, or nil.
func (t Task) problem() *Error {
	invalid := func(detail string) *Error { return &Error{Code: CodeInvalidTask, Detail: detail} }
	names := []struct{ what, text string }{{"task id", t.ID}, {"sheet name", t.Sheet}, {"key header", t.KeyHeader}, {"key value", t.KeyValue}}
	for _, name := range names {
		if problem := nameProblem(name.text); problem != "" {
			return invalid(name.what + " " + problem)
		}
	}
	switch {
	case strings.HasPrefix(t.Sheet, systemPrefix):
		return invalid("sheet name starts with " + systemPrefix)
	case t.KeyHeader == versionHeader:
		return invalid("key header is " + versionHeader)
	case length(t.Payload) > maxCell:
		return &Error{Code: CodeTooLarge, Detail: "payload is longer than a cell"}
	case !utf8.ValidString(t.Payload) || strings.ContainsAny(t.Payload, "\x00\x1f"):
		return invalid("payload holds a character that is not allowed")
	case ecma.LoneSurrogate(t.Payload):
		return invalid("payload holds half of a character")
	}
	p, err := decodePayload(t.Operation, t.Payload)
	if err != nil {
		return invalid(err.Error())
	}
	return t.checkPayload(p, invalid)
}

// checkPayload returns why a payload does not belong to its task, or nil.
func (t Task) checkPayload(p payload, invalid func(string) *Error) *Error {
	version, hasVersion := ecma.Finite(p.fields[versionHeader])
	key, _ := ecma.String(p.fields[t.KeyHeader])
	update := t.Operation == OpUpdate
	switch {
	case key != t.KeyValue:
		return invalid("key value differs from the payload's")
	case (t.Operation == OpInsert) != (t.ExpectedVersion == nil):
		return invalid("an insert must have no expected version, an update or a delete must have one")
	case !sameVersion(t.ExpectedVersion, p.expected):
		return invalid("expected version differs from the payload's")
	case t.Operation != OpDelete && !hasVersion:
		return invalid("payload has no " + versionHeader)
	case update && version <= *t.ExpectedVersion:
		return invalid("the new version is not above the expected one")
	case t.Operation == OpDelete && hasVersion && version != *t.ExpectedVersion:
		return invalid("the row to delete is not at the expected version")
	}
	for name, v := range p.fields {
		if text, _ := v.(string); name == "" || strings.ContainsAny(name+text, "\x00\x1f") {
			return invalid("a field's name or text is not allowed")
		}
	}
	return nil
}

// sameVersion reports whether a task and its payload have no version, or the same one. A payload has only
// finite ones.
func sameVersion(a, b *float64) bool {
	return a == nil && b == nil || a != nil && b != nil && *a == *b
}

// nameProblem returns why text cannot be an id, a key or a name, or "" if it can.
func nameProblem(text string) string {
	control := func(r rune) bool { return r <= 0x1f }
	switch {
	case text == "":
		return "is empty"
	case !utf8.ValidString(text):
		return "is not valid UTF-8"
	case strings.ContainsFunc(text, control):
		return "holds a control character"
	case length(text) > maxName:
		return "is too long"
	}
	return ""
}

// length counts UTF-16 units. The service does not say how it counts characters, and this is the
// stricter way.
func length(text string) int {
	n := 0
	for _, r := range text {
		n += utf16.RuneLen(r)
	}
	return n
}

// weight returns the bytes of the larger of the two requests that the transaction needs.
func (t Transaction) weight() int {
	g := &group{id: t.ID}
	for i := range t.Tasks {
		g.rows = append(g.rows, newQueueRow(t, i, 1, StatusProcessing, time.Time{}))
	}
	return g.weight()
}

// overhead is how many bytes of each request the fence and the meta rows need.
const overhead = 8_000

// encodedSize returns an upper bound of the bytes that cells take in a request.
func encodedSize(cells []any) int {
	size := 40
	for _, v := range cells {
		text, _ := json.Marshal(v)
		size += len(text) + len(`{"userEnteredValue":{"stringValue":}},`)
	}
	return size
}
