package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
	"github.com/goferry/goferry/internal/assert"
)

// shop is a spreadsheet with the table Items, used by a service account.
type shop struct {
	fake
	t *testing.T
}

func inShop(t *testing.T, test func(s shop)) {
	assert.InBubble(t, func(t *testing.T) {
		server := sheetstest.New(sheetstest.Options{TB: t, Account: "app@example.iam.gserviceaccount.com"})
		s := shop{fake{server, server.Create("Shop")}, t}
		s.want(0, "initialised", "init", "-table", "Items", "-columns", "id,price,sold,note")
		test(s)
	})
}

// want runs sheetsq, and checks its exit status and output.
func (s shop) want(status int, text string, args ...string) {
	s.t.Helper()
	var out bytes.Buffer
	got := run(s.t.Context(), connectTo(s.Server), slices.Concat([]string{"sheetsq", "-spreadsheet=" + s.id}, args), &out, &out)
	if got != status || !strings.Contains(out.String(), text) {
		s.t.Errorf("%s: got status %d and %q, want %d and %q", args[0], got, out.String(), status, text)
	}
}

func (s shop) wantImport(status int, text, content string, flags ...string) {
	s.t.Helper()
	path := filepath.Join(s.t.TempDir(), "items.csv")
	assert.Must(s.t, os.WriteFile(path, []byte(content), 0o600))
	s.want(status, text, append([]string{"import", path, "-table", "Items"}, flags...)...)
}

func TestSyncChecksEditsAgainstTheProgramsTypes(t *testing.T) {
	type stock struct {
		tables.Model `sheet:"Stock"`
		ID           string `sheet:"id,key"`
		Count        int    `sheet:"count"`
	}
	inShop(t, func(s shop) {
		t := s.t
		service, err := s.Service(t.Context())
		assert.Must(t, err)
		table := tables.Schema[stock]()
		table.Edits = sheets.ImportEdits
		q := sheets.Open(service, s.id, sheets.Config{Tables: []sheets.Table{table}})
		defer q.Close(t.Context())
		assert.Must(t, q.Initialize(t.Context()))
		stocks := tables.Of[stock](tables.NewDB(q))
		assert.Must(t, stocks.Insert(t.Context(), &stock{ID: "a", Count: 2}))
		s.want(0, "Stock is up to date", "sync", "-import-edits")

		assert.Must(t, s.Edit(s.id, func(e *sheetstest.Editor) { e.Tab("Stock").Set(1, 1, 2.5) }))
		time.Sleep(time.Minute)
		s.want(0, "Stock: row 2: an edit was rejected", "sync", "-import-edits")
		if got, err := stocks.Find(t.Context(), "a"); err != nil || got.Count != 2 {
			t.Errorf("got %v, %v, want a count of 2", got, err)
		}
	})
}

func TestApplicationReadsImportedValues(t *testing.T) {
	type item struct {
		tables.Model `sheet:"Items"`
		ID           string  `sheet:"id,key"`
		Price        float64 `sheet:"price"`
		Sold         bool    `sheet:"sold"`
	}
	inShop(t, func(s shop) {
		s.wantImport(0, "1 rows written", "id,price,sold\na,1.5,false\n")
		s.wantImport(0, "1 rows written", "Stock\nID;Price;Sold\na;12.50;TRUE\n")
		s.wantImport(0, "0 rows written, 1 unchanged", "id;price\na;12,500\n", "-decimal", "comma")
		s.wantImport(1, `line 2, column "price"`, "id,price\na,free\n")
		s.wantImport(1, "surrounding spaces", "id,price\na ,1\n")
		s.wantImport(0, "1 unchanged", "id,remark\na ,x\n", "-trim", "-skip-unknown")
		s.wantImport(0, "first in line 2; -trim", "id,note\na, x\n")
		s.wantImport(0, "line 2 looks like a total", "id,price,sold\nTotal,9,no\n")
		s.wantImport(0, "1 rows written", "id,note\na,\x93\xfa\n", "-encoding", "shift_jis")
		s.want(0, "a,12.5,true,日", "export", "-table", "Items")
		s.wantImport(2, "-type cost=text", "id\na\n", "-type", "cost=text")
		service, err := s.Service(s.t.Context())
		assert.Must(s.t, err)
		got, err := tables.Of[item](tables.NewDB(sheets.Open(service, s.id, sheets.Config{}))).Find(s.t.Context(), "a")
		if err != nil || got.Price != 12.5 || !got.Sold {
			s.t.Errorf("got %+v, %v, want 12.5 and true", got, err)
		}
	})
}

func TestImportIntoAnEmptyTableUsesTheProgramsTypes(t *testing.T) {
	type item struct {
		tables.Model `sheet:"Items"`
		ID           string `sheet:"id,key"`
		Price        uint8  `sheet:"price"`
		Sold         bool   `sheet:"sold,optional"`
		Note         string `sheet:"note"`
	}
	inShop(t, func(s shop) {
		service, err := s.Service(s.t.Context())
		assert.Must(s.t, err)
		queue := sheets.Open(service, s.id, sheets.Config{Tables: []sheets.Table{tables.Schema[item]()}})
		assert.Must(s.t, queue.Initialize(s.t.Context()))
		s.wantImport(1, `line 2, column "price": the column is declared to hold integers from 0 to 255`, "id,price\na,256\n")
		s.wantImport(1, "not a number", "id,price\na,free\n")
		s.wantImport(1, `lacks column "price"`, "id\na\n")
		s.wantImport(0, "2 rows written", "id,price,sold,note\na,255,yes,1.10\nb,0,,2\n")
		got, err := tables.Of[item](tables.NewDB(queue)).Find(s.t.Context(), "a")
		if err != nil || got.Price != 255 || !got.Sold || got.Note != "1.10" {
			s.t.Errorf("got %+v, %v, want 255, true and 1.10", got, err)
		}
	})
}

func TestFirstFractionOrBlankNeedsAFlag(t *testing.T) {
	inShop(t, func(s shop) {
		const fraction, blank, omitted = "id,price\na,2.5\n", "id,sold\na,\n", "id\nc\n"
		s.wantImport(0, "2 rows written", "id,price,sold,note\na,1,true,x\nb,2,false,y\n")
		s.wantImport(1, `line 2, column "price": the column holds only integers`, fraction)
		s.wantImport(0, "1 rows written", fraction, "-type", "price=number")
		s.wantImport(1, `line 2, column "sold": the value is missing`, blank, "-allow-blank", "price")
		s.wantImport(2, "-allow-blank cost", blank, "-allow-blank", "cost")
		s.wantImport(0, "1 rows written", blank, "-allow-blank", "sold")
		s.wantImport(1, `line 2 is a new row, and the file lacks column "price"`, omitted)
		s.wantImport(0, "1 rows written", omitted, "-allow-blank", "price")

		const exported = "id,price,sold,note\na,2.5,,x\nb,2,false,y\nc,,,\n"
		s.want(0, exported, "export", "-table", "Items")
		s.wantImport(0, "0 rows written, 3 unchanged", exported)
	})
}

func TestInvalidFileQueuesNothing(t *testing.T) {
	inShop(t, func(s shop) {
		valid := bytes.NewBufferString("id,price,note\n")
		for i := range 900 {
			fmt.Fprintf(valid, "k%d,,x\n", i)
		}
		long := strings.Repeat("x", 30_000)
		s.ResetStats()
		s.wantImport(1, `line 902, column "note"`, valid.String()+"last,,"+long+long)
		s.wantImport(1, "line 902 cannot be stored", valid.String()+"last,"+long+","+long)
		s.wantImport(1, "the file does not fit", "id\n"+strings.Repeat("k\n", 400_000))
		assert.Equal(s.t, s.Stats()[sheetstest.OpBatchUpdate].Calls, 0)
	})
}

// A new row takes 28 cells. No read tells whether a spreadsheet of up to 10,000,000 cells may have more.
func TestImportFitsEitherLimit(t *testing.T) {
	t.Parallel()
	const older, newer = 10_000_000, 20_000_000
	tests := []struct {
		limit, cells, status int
		want                 string
	}{
		{older, older - 56, 0, "2 rows written"},
		{older, older - 55, 1, "known to hold 10000000 cells"},
		{newer, older, 1, "known to hold 10000000 cells"},
		{newer, older + 1, 0, "2 rows written"},
		{newer, newer - 56, 0, "2 rows written"},
		{newer, newer - 55, 1, "known to hold 20000000 cells"},
	}

	for _, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			server := sheetstest.New(sheetstest.Options{TB: t, MaxCells: int64(tt.limit)})
			s := shop{fake{server, server.Create("Shop")}, t}
			s.want(0, "initialised", "init", "-table", "Items", "-columns", "id,price,sold,note")

			missing := tt.cells
			for _, tab := range s.Tabs(s.id) {
				missing -= int(tab.GridProperties.RowCount * tab.GridProperties.ColumnCount)
			}
			wide := missing/1000 - 1
			fill := []*sheetsv4.Request{grid.AddTab(7, "Filler", wide, 1000, false), grid.AddTab(8, "Rest", missing-wide*1000, 1, false)}
			service := assert.Value(server.Service(t.Context()))
			assert.Value(service.Spreadsheets.BatchUpdate(s.id, &sheetsv4.BatchUpdateSpreadsheetRequest{Requests: fill}).Do())

			s.wantImport(tt.status, tt.want, "id,note\na,x\nb,y\n")
		})
	}
}

func TestProbeLeavesNoTrace(t *testing.T) {
	inShop(t, func(s shop) {
		tabs, metadata := s.Tabs(s.id), s.Metadata(s.id)
		s.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Kind: sheetstest.CutAnswer})
		s.want(0, "each time? | yes |", "probe")
		s.Inject(sheetstest.OpBatchUpdate, 3, sheetstest.Fault{Kind: sheetstest.HangApplied})
		s.want(1, "deadline exceeded", "probe", "-timeout", "10s")
		if !reflect.DeepEqual(s.Tabs(s.id), tabs) || !reflect.DeepEqual(s.Metadata(s.id), metadata) {
			s.t.Error("the probe changed the sheets or the metadata")
		}
		s.want(0, "nothing found", "doctor")
		s.id = ""
		s.want(1, "set -spreadsheet", "probe")
		s.Server = sheetstest.New(sheetstest.Options{}) // As a user, who may create files.
		s.want(0, "You can delete", "probe")
	})
}

func TestProbeFailsUnlessItProvesTheFence(t *testing.T) {
	inShop(t, func(s shop) {
		s.Server = sheetstest.New(sheetstest.Options{RacingIDs: true, Quota: true})
		s.id = s.Create("Racy")
		s.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: 500 * time.Millisecond} })
		s.want(1, "each time? | no |", "probe", "-throttle")
		s.SetFaults(func(c sheetstest.Call) (f sheetstest.Fault) {
			if bytes.Contains(c.Body, []byte("createDeveloperMetadata")) {
				f.Kind = sheetstest.Unavailable
			}
			return f
		})
		s.want(1, "each time? | inconclusive", "probe", "-timeout", "1h")
	})
}

func TestARepeatedImportFinishesAnInterruptedOne(t *testing.T) {
	inShop(t, func(s shop) {
		for write := 1; write <= 2; write++ {
			for i, kind := range []sheetstest.Kind{sheetstest.HangUnapplied, sheetstest.HangApplied} {
				file := fmt.Sprintf("id,note\na,%d\nnew%[1]d,x\n", 2*write+i)
				s.Inject(sheetstest.OpBatchUpdate, write, sheetstest.Fault{Kind: kind})
				s.wantImport(1, "deadline exceeded", file, "-timeout", "30s")
				s.wantImport(0, "0 not written", file, "-timeout", "30s")
			}
		}
		s.want(0, "0 pending, 0 processing, 8 done, 0 failed", "status")
		s.wantImport(0, "1 rows enqueued", "id,note\nb,1\n", "-enqueue")
		s.wantImport(0, "warning: 1 transactions are still queued", "id,note\nc,1\n", "-enqueue")
	})
}

func TestImportUnwrapsTextAndReadsAmounts(t *testing.T) {
	inShop(t, func(s shop) {
		const file = "id,price,note\n=\"00123\",45.25-,\"=\"\"1e3\"\"\"\nb,１２．５,=\"x\"\nc,1.5E+03,\n"
		s.wantImport(0, "3 rows written", file, "-type", "price=number")
		s.want(0, "00123,-45.25,,1e3\nb,12.5,,x\nc,1500,,\n", "export", "-table", "Items")
	})
}

func TestStatusWarnsBeforeTheLimit(t *testing.T) {
	inShop(t, func(s shop) {
		assert.Must(s.t, s.Edit(s.id, func(e *sheetstest.Editor) { e.Tab("Sheet1").InsertRows(1, 330_000) }))
		s.want(0, "warning: ", "status")
		s.want(0, `"warning"`, "status", "-json")
	})
}

func TestKeyFileWithBOM(t *testing.T) {
	t.Parallel()
	const want = `{"type": "service_account"}`
	path := filepath.Join(t.TempDir(), "key.json")
	assert.Must(t, os.WriteFile(path, []byte("\ufeff"+want), 0o600))
	if _, got, err := readKey(path); err != nil || string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestABinaryKeyFileIsNoKey(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "key.p12")
	assert.Must(t, os.WriteFile(path, []byte("\x30\x82\x09\xc8"), 0o600))

	_, _, err := readKey(path)
	assert.Contains(t, fmt.Sprint(err), "is not the key of")
}

func TestImportOfMissingValues(t *testing.T) {
	inShop(t, func(s shop) {
		const file = "id,note\na,x\nb,NA\n"
		s.wantImport(0, "first in line 3; -missing", file)
		s.wantImport(0, "1 rows written, 1 unchanged", file, "-missing", "NA")
		s.want(0, "a,,,x\nb,,,\n", "export", "-table", "Items")
	})
}

func TestImportOfSeveralAndQuotedMissingValues(t *testing.T) {
	inShop(t, func(s shop) {
		s.wantImport(0, "3 rows written", "id;note\na;NA\nb;-9,99\nc;n\n", "-missing", "NA", "-missing", "-9,99")
		s.want(0, "a,,,\nb,,,\nc,,,n\n", "export", "-table", "Items")
		s.wantImport(0, "first in line 2; -missing", "id,note\nc,NULL\n", "-missing", "")

		const quoted = `"id","note"` + "\n" + `"c","NULL"`
		s.wantImport(1, "it has quotes; set -quoted-missing", quoted, "-missing", "NULL")
		s.wantImport(2, "blank or text", quoted, "-missing", "NULL", "-quoted-missing", "yes")
		s.wantImport(2, "repeat the flag", quoted, "-missing", "NA,NULL")
		s.wantImport(2, "needs -missing", quoted, "-quoted-missing", "blank")
		s.wantImport(0, "1 unchanged", quoted, "-missing", "NULL", "-quoted-missing", "text")
		s.wantImport(0, "1 rows written", quoted, "-missing", "NULL", "-quoted-missing", "blank")
		s.want(0, "c,,,\n", "export", "-table", "Items")
	})
}

func TestImportOfARowThatResemblesTheHeader(t *testing.T) {
	inShop(t, func(s shop) {
		const file = "id,price,note\na,1,x\nid,2,price\n"
		s.wantImport(1, "line 3 looks like a second header", file)
		s.wantImport(0, "2 rows written", file, "-one-header")
	})
}

func TestTerminalEscapesControlCharacters(t *testing.T) {
	t.Parallel()
	var screen bytes.Buffer
	fmt.Fprint(terminal{&screen}, "é\x1b[2J\r\u009b\u202e\t\n")
	assert.Equal(t, screen.String(), `é\u001b[2J\u000d\u009b\u202e`+"\t\n")
}

func TestImportNamesTheFlagForAmountsAndDates(t *testing.T) {
	for _, amount := range []string{"1 234,5", "(45.25)", "$89.99", "−3", "45.25-", "1.5E+03", "1e3", "1\u00a0200", "１２３"} {
		t.Run(amount, func(t *testing.T) {
			inShop(t, func(s shop) {
				s.wantImport(0, `line 3, column "price" looks like a number, but is stored as text; -type "price=number"`, "id;price\na;n/a\nb;"+amount+"\n")
			})
		})
	}
	t.Run("date", func(t *testing.T) {
		inShop(t, func(s shop) {
			const file = "id,sold\na,31/01/2024\n"
			s.wantImport(1, "-dates day-first", "id,sold\na,01/02/2024\n", "-type", "sold=date")
			s.wantImport(1, "no such month-first date", file, "-type", "sold=date", "-dates", "month-first")
			s.wantImport(0, "1 rows written", file, "-type", "sold=date", "-dates", "day-first")
			s.want(0, "2024-01-31T00:00:00Z", "export", "-table", "Items")
			s.wantImport(0, `column "note" looks like a date, but is stored as text; -type "note=date"`, "id,note\na,04 MAR 2026\n")
		})
	})
}
