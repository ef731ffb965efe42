package sheets

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// The keys of the meta sheet. The last seven are followed by the name of a table. Rows with other
// keys are left alone.
const (
	fenceKey      = "fence"
	testedKey     = "fenceTested"
	formatKey     = "format"
	protectionKey = "protection"
	cleanupKey    = "lastCleanup"
	retentionKey  = "retention"
	mappingKey    = "sheetMapping:"
	migrationKey  = "projectionMigration:"
	stateKey      = "projectionState:"
	editsKey      = "edits:"
	typesKey      = "types:"
	logKey        = "syncLog:"
	failedSyncKey = "failedSync:"
)

// metaSheet is the meta sheet. Each of its rows has a key and a JSON text.
type metaSheet struct {
	id       int64
	gridRows int
	last     int
	rows     map[string]metaRow
}

type metaRow struct {
	at   int
	text string
}

func decodeMeta(tab *grid.Tab) *metaSheet {
	m := &metaSheet{id: tab.ID, gridRows: tab.Rows, last: max(1, tab.Last()), rows: map[string]metaRow{}}
	for at := 1; at <= m.last; at++ {
		key, _ := tab.At(at, 0).(string)
		text, _ := tab.At(at, 1).(string)
		if _, twice := m.rows[key]; key != "" && !twice {
			m.rows[key] = metaRow{at, text}
		}
	}
	return m
}

// set returns the sheet with the given rows written, and the requests that write them.
func (m *metaSheet) set(texts map[string]string) (*metaSheet, []*sheetsv4.Request) {
	next := *m
	next.rows = maps.Clone(m.rows)
	var requests []*sheetsv4.Request
	var fresh []string
	for _, key := range slices.Sorted(maps.Keys(texts)) {
		row, known := m.rows[key]
		if !known {
			fresh = append(fresh, key)
			continue
		}
		next.rows[key] = metaRow{row.at, texts[key]}
		requests = append(requests, grid.Write(m.id, row.at, 0, [][]any{{key, texts[key]}}))
	}
	requests = append(requests, grid.Room(m.id, m.last+1, len(fresh), m.gridRows)...)
	for _, key := range fresh {
		next.last++
		next.rows[key] = metaRow{next.last, texts[key]}
		requests = append(requests, grid.Write(m.id, next.last, 0, [][]any{{key, texts[key]}}))
	}
	next.gridRows = grownBy(m.gridRows, m.last+1, len(fresh))
	return &next, requests
}

// grownBy returns the number of rows of a grid after [grid.Room].
func grownBy(gridRows, at, n int) int {
	if n == 0 {
		return gridRows
	}
	return max(gridRows, at) + n
}

// format is the row that records the version of the layout. A spreadsheet without it has version 1.
type format struct {
	Version int `json:"version"`
}

const formatVersion = 1

// checkFormat returns an error if a newer release wrote the spreadsheet.
func (m *metaSheet) checkFormat() error {
	var f format
	if _, invalid := m.load(formatKey, &f); invalid != nil {
		return invalid
	}
	if f.Version > formatVersion {
		return &Error{Code: CodeConfiguration, Detail: fmt.Sprintf(
			"the spreadsheet has format version %d, and this release supports up to %d; upgrade the program", f.Version, formatVersion)}
	}
	return nil
}

// sheetMapping is the row that says which sheets belong to a table.
type sheetMapping struct {
	Logical    string `json:"logicalSheetName"`
	Canonical  string `json:"canonicalSheetName"`
	Projection string `json:"projectionSheetName"`
	// Other kinds of writers leave out the rest. Key is the header of the key column, Columns has
	// the headers of all columns that Initialize was ever called with, and ProjectionID is the id of
	// the visible sheet, by which it is found when people rename it.
	Key          string   `json:"keyHeader,omitempty"`
	Columns      []string `json:"columns,omitempty"`
	ProjectionID *int64   `json:"projectionSheetId,omitempty"`
}

// shown returns the visible sheet, or nil if there is none.
func (m sheetMapping) shown(view *grid.View) *grid.Tab {
	for _, tab := range view.Tabs {
		if m.ProjectionID != nil && tab.ID == *m.ProjectionID {
			return tab
		}
	}
	return titled(view, m.Projection)
}

// titled returns the sheet with a title, or nil. The service takes titles that differ only by case
// for the same.
func titled(view *grid.View, title string) *grid.Tab {
	for _, tab := range view.Tabs {
		if strings.EqualFold(tab.Title, title) {
			return tab
		}
	}
	return nil
}

// admit returns why the table cannot hold what a task writes, or nil.
func (m sheetMapping) admit(task Task) *Error {
	refuse := func(detail string) *Error { return &Error{Code: CodeInvalidTask, Sheet: m.Logical, Detail: detail} }
	if m.Key != "" && task.KeyHeader != m.Key {
		return refuse(fmt.Sprintf("the key column is %q, not %q", m.Key, task.KeyHeader))
	}
	if len(m.Columns) == 0 {
		return nil
	}
	p, err := decodePayload(task.Operation, task.Payload)
	if err != nil {
		return refuse(err.Error())
	}
	for _, name := range slices.Sorted(maps.Keys(p.fields)) {
		if name != versionHeader && !slices.Contains(m.Columns, name) {
			return refuse(fmt.Sprintf("the table has no column %q", name))
		}
	}
	return nil
}

// migration is the row that says how much of a visible table has been imported.
type migration struct {
	sheetMapping
	Status   string `json:"status"`                  // importing or completed
	Versions int    `json:"blankVersions,omitempty"` // how many rows had a blank version, which became 1
}

const (
	importing = "importing"
	completed = "completed"
)

// projectionState is the row that says which commit changed a table last, and which one its visible
// sheet shows.
type projectionState struct {
	Changed int64 `json:"changed"`
	Synced  int64 `json:"synced"`
	// Cursor is missing after a write by an earlier release, which costs one full comparison.
	Cursor cursor `json:"cursor,omitzero"`
}

// cursor says where in the queue the tasks begin that a visible sheet may not reflect yet.
type cursor struct {
	Row        int   `json:"row"`
	Generation int64 `json:"generation"` // Row is valid only in this generation
	Compared   int64 `json:"compared"`   // Unix time of the last full comparison
}

// generation grows whenever rows of the queue may have moved.
func generation(f fence.State) int64 { return f.Layout + f.Tampered }

func (c cursor) valid(f fence.State) bool { return c.Row > 0 && c.Generation == generation(f) }

// advanced returns the cursor of a sheet that reflects st.
func (c cursor) advanced(st *state) cursor {
	c.Row, c.Generation = min(st.head(), int(st.fence.Tail)+1), generation(st.fence)
	return c
}

// cursorsAfter returns the rows of the meta sheet that keep the cursors valid across a change of the
// layout, which removes rows of the queue. A cursor that still needs one of them is left to expire.
func (s *state) cursorsAfter(removed []queueRow) map[string]string {
	meta := map[string]string{}
	for _, name := range s.meta.logicals() {
		var p projectionState
		_, invalid := s.meta.load(stateKey+name, &p)
		needed := func(r queueRow) bool { return r.at >= p.Cursor.Row && r.task.Sheet == name && r.status == StatusDone }
		if invalid != nil || !p.Cursor.valid(s.fence) || slices.ContainsFunc(removed, needed) {
			continue
		}
		from := p.Cursor.Row
		for _, r := range removed {
			if r.at < from {
				p.Cursor.Row--
			}
		}
		p.Cursor.Generation++
		meta[stateKey+name] = jsonText(p)
	}
	return meta
}

// outdated as Synced says that the visible sheet must be compared with the table in any case.
const outdated = -1

// mirror is a copy of the fence's numbers. If the fence row shows lower ones, it went back.
type mirror struct {
	Number  int64  `json:"number"`
	Token   string `json:"token"`
	Epoch   int64  `json:"epoch"`
	Counter int64  `json:"counter"`
}

func mirrorOf(s fence.State) mirror { return mirror{s.Number, s.Token, s.Epoch, s.Counter} }

// load decodes the row of key into v. It returns false if there is none.
func (m *metaSheet) load(key string, v any) (bool, *Error) {
	row, ok := m.rows[key]
	if !ok {
		return false, nil
	}

	isNull := strings.TrimSpace(row.text) == "null" // Unmarshal accepts it for any type.
	if isNull || json.Unmarshal([]byte(row.text), v) != nil {
		return false, row.invalid()
	}
	return true, nil
}

func (r metaRow) invalid() *Error {
	return &Error{Code: CodeInvalidMeta, Sheet: metaTitle, Row: r.at, Detail: "the row does not hold the JSON that belongs there"}
}

// mapping returns the sheets of a table, or nil if it is not set up.
func (m *metaSheet) mapping(logical string) (*sheetMapping, *Error) {
	var got sheetMapping
	ok, err := m.load(mappingKey+logical, &got)
	switch {
	case err != nil || !ok:
		return nil, err
	case got.Logical != logical || got.Canonical == "" || got.Projection == "":
		return nil, &Error{
			Code: CodeInvalidMeta, Sheet: metaTitle, Row: m.rows[mappingKey+logical].at,
			Detail: "the mapping names another table, or lacks a sheet",
		}
	}
	return &got, nil
}

// ready returns the sheets of a table, or an error unless it is set up and imported.
func (m *metaSheet) ready(logical string) (*sheetMapping, *Error) {
	sheets, err := m.mapping(logical)
	if err != nil {
		return nil, err
	}
	if sheets == nil {
		return nil, &Error{Code: CodeSheetNotFound, Sheet: logical, Detail: "the table is not set up"}
	}
	var import_ migration
	ok, err := m.load(migrationKey+logical, &import_)
	if err == nil && ok && import_.Status != completed {
		err = &Error{Code: CodeSheetNotFound, Sheet: logical, Detail: "the table is still being imported"}
	}
	return sheets, err
}

// typesWith returns the stored column types of a table, overridden by those of t. A process that does
// not know a column yet must not erase its type.
func (m *metaSheet) typesWith(t Table) (map[string]string, *Error) {
	var stored map[string]string
	_, invalid := m.load(typesKey+t.Name, &stored)
	if stored == nil {
		return t.Types, invalid
	}
	maps.Copy(stored, t.Types)
	return stored, invalid
}

// logicals returns the names of the tables that are set up.
func (m *metaSheet) logicals() []string {
	var names []string
	for key := range m.rows {
		if name, ok := strings.CutPrefix(key, mappingKey); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// internalTitles returns the titles of the internal sheets, except those of the fence.
func (m *metaSheet) internalTitles() []string {
	internal := []string{metaTitle, queueTitle}
	for _, name := range m.logicals() {
		if sheets, _ := m.mapping(name); sheets != nil {
			internal = append(internal, sheets.Canonical)
		}
	}
	return internal
}

func jsonText(v any) string {
	text, _ := json.Marshal(v) // It cannot fail: v is a struct of texts and numbers.
	return string(text)
}
