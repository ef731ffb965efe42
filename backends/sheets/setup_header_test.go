package sheets_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

func addTitle(tab tabEditor) {
	tab.InsertRows(0, 1)
	tab.Set(0, 0, "Our users")
}

func addBlankRow(tab tabEditor) { tab.InsertRows(0, 1) }

func deleteFirstRow(tab tabEditor) { tab.DeleteRows(0, 1) }

func withPolicy(policy sheets.EditPolicy) func(*sheets.Config) {
	return func(c *sheets.Config) { c.Tables[0].Edits = policy }
}

// headerDamage is something that people do to the header of the sheet Users.
type headerDamage struct {
	name            string
	damage, correct func(tabEditor)
	row             int
	problem, cure   string
}

var headerDamages = []headerDamage{
	{
		name:    "a title",
		damage:  addTitle,
		correct: deleteFirstRow,
		row:     2,
		problem: "the header is in row 2, but must be in row 1",
		cure:    "delete the rows above the header",
	},
	{
		name:    "a blank row",
		damage:  addBlankRow,
		correct: deleteFirstRow,
		row:     2,
		problem: "the header is in row 2, but must be in row 1",
		cure:    "delete the rows above the header",
	},
	{
		name:    "a repeated header",
		damage:  func(tab tabEditor) { tab.Set(0, 5, "name") },
		correct: func(tab tabEditor) { tab.Set(0, 5, "nickname") },
		row:     1,
		problem: "the header of column F is there twice",
		cure:    "rename or delete the one that was added",
	},
	{
		name:    "a renamed key",
		damage:  func(tab tabEditor) { tab.Set(0, 0, "number") },
		correct: func(tab tabEditor) { tab.Set(0, 0, "id") },
		row:     1,
		problem: "the header lacks the column",
		cure:    "write the header again",
	},
}

func (w world) wantVisibleHeader(err error) *sheets.Error {
	w.Helper()
	if !errors.Is(err, sheets.ErrVisibleHeader) {
		w.Fatalf("got %v, want ErrVisibleHeader", err)
	}
	return w.wantCode(err, sheets.CodeSchemaDrift)
}

// wantPlainDrift checks that err stops a server too.
func (w world) wantPlainDrift(err error) {
	w.Helper()
	w.wantCode(err, sheets.CodeSchemaDrift)
	if errors.Is(err, sheets.ErrVisibleHeader) {
		w.Errorf("got %v, want an error without ErrVisibleHeader", err)
	}
}

func (w world) showsUser(key string) bool {
	return slices.ContainsFunc(w.server.Rows(w.id, "Users"), func(row []any) bool { return len(row) > 0 && row[0] == key })
}

func TestInitializeNamesADamagedHeader(t *testing.T) {
	t.Parallel()
	for _, tt := range headerDamages {
		subtest(t, tt.name, each, func(w world) {
			w.shown(w.start(), people("a")...)
			w.editUsers(tt.damage)
			before := fmt.Sprint(w.server.Rows(w.id, "Users"))

			err := w.wantVisibleHeader(w.process().Initialize(w.Context()))
			assert.Equal(w, err.Sheet, "Users")
			assert.Equal(w, err.Row, tt.row)
			assert.Equal(w, failure.IsNotWritten(err), true)
			assert.Equal(w, failure.IsPermanent(err), false)
			assert.Equal(w, fmt.Sprint(w.server.Rows(w.id, "Users")), before)

			w.wantFinding(tt.problem, tt.cure)
			w.wantPlainDrift(w.process().ResyncProjection(w.Context(), "Users"))

			w.editUsers(tt.correct)
			assert.Must(w, w.process().Initialize(w.Context()))
		})
	}
}

func TestExamineNamesAClearedHeader(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.shown(w.start(), people("a")...)
		w.typeRow(0, 0, nil, nil, nil)

		w.wantVisibleHeader(w.process().Initialize(w.Context()))
		w.wantFinding("the first row is blank", "write the header into row 1")
	})
}

// Each size and policy has its own kind of sync. This test is not parallel, because it captures the log.
func TestRunNamesADamagedHeaderAndRecovers(t *testing.T) {
	tests := []struct {
		name   string
		fill   func(world)
		policy sheets.EditPolicy
		slow   bool
	}{
		{name: "small", fill: func(w world) { w.large(2) }},
		{name: "importing", fill: func(w world) { w.large(2) }, policy: sheets.ImportEditsAndDeletes},
		{name: "incremental", fill: func(w world) { w.large(510) }, slow: true},
		{name: "paged", fill: func(w world) { w.paged(2) }, slow: true},
	}
	for _, tt := range tests {
		for _, header := range headerDamages {
			t.Run(tt.name+"/"+header.name, func(t *testing.T) {
				if tt.slow {
					skipIfShort(t)
				}
				log := captureLog(t)

				one(t, func(w world) {
					tt.fill(w)
					q := w.process(withPolicy(tt.policy), withSyncsInRun)
					assert.Must(w, q.Initialize(w.Context()))
					w.shown(q, people("before")...)

					w.editUsers(header.damage)
					w.wantVisibleHeader(w.process(withPolicy(tt.policy)).Initialize(w.Context()))

					w.applied(q, people("meanwhile")...) // Before Run, which could apply it first.
					stop := w.keepRunning(q)
					time.Sleep(3 * time.Minute)
					assert.Equal(w, w.showsUser("meanwhile"), false)

					w.editUsers(header.correct)
					time.Sleep(3 * time.Minute)
					stop()
					assert.Equal(w, w.showsUser("meanwhile"), true)
					w.wantFindings(q)
				})

				if !strings.Contains(log.String(), header.problem) {
					t.Errorf("got the log %q, want it to say %q", log, header.problem)
				}
			})
		}
	}
}

// This test is not parallel, because it captures the log.
func TestTheGuidesProgramRestartsBelowATitle(t *testing.T) {
	log := captureLog(t)

	inLive(t, func(l live) {
		assert.Must(l, l.guide(func(users tables.Table[User]) {
			assert.Must(l, signUp(l.Context(), users, "ann@example.com", "Ann"))
		}))
		l.editUsers(addTitle)

		assert.Must(l, l.guide(func(users tables.Table[User]) {
			assert.Must(l, signUp(l.Context(), users, "bob@example.com", "Bob"))

			l.editUsers(deleteFirstRow)
			time.Sleep(3 * time.Minute)
			l.wantRows("Users", "ann@example.com|Ann", "bob@example.com|Bob")
		}))
	})

	for _, want := range []string{"starting with a damaged header", "the header is in row 2"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("got the log %q, want it to say %q", log, want)
		}
	}
}

// A job initializes, writes and syncs, and its scheduler repeats it after a failure.
func TestAJobFailsAtADamagedHeaderBeforeItWrites(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.shown(w.start(), people("a")...)
		job := func(key string) error {
			q := w.process()
			if err := q.Initialize(w.Context()); err != nil {
				return err
			}
			w.applied(q, people(key)...)
			return q.SyncProjection(w.Context(), "Users")
		}

		w.editUsers(addTitle)
		w.wantVisibleHeader(job("b"))

		w.editUsers(deleteFirstRow)
		assert.Must(w, job("c"))
		w.wantRows("Users", "a|A|1", "c|C|1")
	})
}

func TestADamagedHeaderStopsNoOtherSetup(t *testing.T) {
	t.Parallel()
	withoutOrders := func(c *sheets.Config) { c.Tables = []sheets.Table{users} }

	subtest(t, "a later table", one, func(w world) {
		assert.Must(w, w.process(withoutOrders).Initialize(w.Context()))
		w.editUsers(addTitle)

		q := w.process()
		err := w.wantVisibleHeader(q.Initialize(w.Context()))
		assert.Equal(w, err.NotWritten(), false)

		order := sheets.Insert("o-1", "Orders", "id", sheets.Row{"id": "o", "_version": 1})
		w.applied(q, sheets.Transaction{ID: "o", Tasks: []sheets.Task{order}})
	})

	subtest(t, "the protection", one, func(w world) {
		w.start()
		w.editUsers(addTitle)
		w.edit(func(e *sheetstest.Editor) { e.Tab(queueTitle).Unprotect() })

		err := w.wantVisibleHeader(w.process().Initialize(w.Context()))
		assert.Equal(w, err.NotWritten(), false)

		w.editUsers(deleteFirstRow)
		w.wantFindings(w.process())
	})

	subtest(t, "another damaged header", one, func(w world) {
		w.start()
		w.editUsers(addTitle)
		w.edit(func(e *sheetstest.Editor) { addTitle(e.Tab("Orders")) })

		err := w.wantVisibleHeader(w.process().Initialize(w.Context()))
		assert.Equal(w, err.Sheet, "Users")
	})
}

// A server goes on after ErrVisibleHeader, so that error must not hide work that is left undone.
func TestAnUnfinishedSetupIsNotErrVisibleHeader(t *testing.T) {
	t.Parallel()
	unchanged := func(*sheets.Config) {}
	withLaterItems := func(c *sheets.Config) { c.Tables = append(c.Tables, tables.Schema[Item]()) }
	tests := []struct {
		name   string
		config func(*sheets.Config)
		edit   func(*sheetstest.Editor)
	}{
		{"a new column", withPhone, func(*sheetstest.Editor) {}},
		{"a new policy", withPolicy(sheets.ImportEdits), func(*sheetstest.Editor) {}},
		{"a column that the table has lost", unchanged, func(e *sheetstest.Editor) { e.Tab(usersTitle).Set(0, 1, "old name") }},
		{"damage in a later table", withLaterItems, func(e *sheetstest.Editor) { e.AddTab("Items").SetRow(0, 0, "no", "key") }},
	}
	for _, tt := range tests {
		for name, damage := range map[string]func(tabEditor){"a title": addTitle, "a blank row": addBlankRow} {
			subtest(t, tt.name+"/"+name, one, func(w world) {
				w.shown(w.start(), people("a")...)
				w.editUsers(damage)
				w.edit(tt.edit)

				w.wantPlainDrift(w.process(tt.config).Initialize(w.Context()))
			})
		}
	}

	subtest(t, "an adoption", one, func(w world) {
		w.userSheet([]any{"Our users"}, []any{"id", "name"}, []any{"a", "A"})
		w.wantPlainDrift(w.process().Initialize(w.Context()))
	})

	subtest(t, "a later step that fails", one, func(w world) {
		w.start()
		w.editUsers(addTitle)
		w.failIf(sheetstest.Unavailable, func(c sheetstest.Call) bool { return c.Write })

		err := w.process(func(c *sheets.Config) { c.WarnOnly = true }).Initialize(w.Context())
		if err == nil || errors.Is(err, sheets.ErrVisibleHeader) {
			w.Errorf("got %v, want the failure to store the settings", err)
		}
	})
}

// The first Initialize that turns the import on ends after each of its writes in turn. People then add a title, the
// program restarts and writes if it may, and people edit a row. No value is lost, unless its row gets a note.
func TestADamagedHeaderAfterAnInterruptedSetup(t *testing.T) {
	t.Parallel()
	importing := withPolicy(sheets.ImportEditsAndDeletes)

	for writes, finished := 1, false; !finished; writes++ {
		one(t, func(w world) {
			w.shown(w.start(), people("a", "b", "c")...)
			finished = w.initializeUntil(w.process(importing), writes) == nil
			w.editUsers(addTitle)

			q := w.process(importing)
			write := func() { w.applied(q, update("1", "a", "Ann", 1), remove("2", "c", "C", 1), insert("3", "d", "Dee")) }
			started := errors.Is(q.Initialize(w.Context()), sheets.ErrVisibleHeader)
			if started {
				write()
			}

			w.editUsers(deleteFirstRow)
			w.typeRow(2, 1, "Bob")
			if !started {
				assert.Must(w, q.Initialize(w.Context()))
				write()
			}
			w.shown(q)

			hasNote := strings.Contains(fmt.Sprint(w.server.Rows(w.id, "Users")[2][3:]), "Bob")
			if hasNote {
				w.wantRows(usersTitle, "a|Ann|2", "b|B|1", "d|Dee|1")
			} else {
				w.wantRows(usersTitle, "a|Ann|2", "b|Bob|2", "d|Dee|1")
			}
		})
	}
}

// initializeUntil calls Initialize, and cancels it during the last of so many writes.
func (w world) initializeUntil(q *sheets.Queue, writes int) error {
	ctx, cancel := withCancel(w)
	defer cancel()
	defer w.server.SetFaults(nil)

	w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
		if c.Write {
			writes--
		}
		if writes == 0 {
			return sheetstest.Fault{Before: cancel}
		}
		return sheetstest.Fault{}
	})
	return q.Initialize(ctx)
}
