package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/csv"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/urfave/cli/v3"
	"google.golang.org/api/option"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"sheetsq": main})
}

// TestProcesses runs the scripts in testdata/process, in which sheetsq is a process and the fake
// another one. They have a command of their own:
//
//	fake ARG...             starts sheetsq fake, and sets the variables that it prints
func TestProcesses(t *testing.T) {
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/process",
		Cmds:                map[string]func(*testscript.TestScript, bool, []string){"fake": startFake},
		RequireExplicitExec: true,
	})
}

// TestScripts runs the other scripts in virtual time, each under both profiles of the fake, except
// the one that takes long. Their commands are:
//
//	fake KIND...                 makes a spreadsheet, with faults of these kinds
//	run ARG...                   runs sheetsq on it, when no read is stale any more
//	edit SHEET ROW COLUMN VALUE  writes into the sheet whose title starts with SHEET
//	transaction                  sets TX to the first id of an import in the output
//	sleep DURATION               lets virtual time pass
//	table FILE                   writes a CSV file of manyRows with difficult values, and sets ROWS to that
func TestScripts(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		dir     string
		profile sheetstest.Profile
	}{{"script", sheetstest.P1}, {"script", sheetstest.P2}, {"large", sheetstest.P1}} {
		t.Run(fmt.Sprint(test.dir, "/", test.profile), func(t *testing.T) {
			t.Parallel()
			if test.dir == "large" && testing.Short() {
				t.Skip("imports thousands of rows")
			}
			testscript.RunT(bubble{t}, testscript.Params{
				Dir: "testdata/" + test.dir,
				Cmds: map[string]func(*testscript.TestScript, bool, []string){
					"fake": func(ts *testscript.TestScript, _ bool, kinds []string) {
						faults, err := faulty(kinds, 7)
						ts.Check(err)
						f := &fake{Server: sheetstest.New(sheetstest.Options{Profile: test.profile, Faults: faults})}
						f.id = f.Create("Fake")
						ts.SetCmd("run", f.run)
						ts.SetCmd("edit", f.edit)
					},
					"transaction": func(ts *testscript.TestScript, _ bool, _ []string) {
						ts.Setenv("TX", regexp.MustCompile(`import-[\w-]+`).FindString(ts.ReadFile("stdout")))
					},
					"sleep": func(ts *testscript.TestScript, _ bool, args []string) {
						d, err := time.ParseDuration(args[0])
						ts.Check(err)
						time.Sleep(d)
					},
					"table": func(ts *testscript.TestScript, _ bool, args []string) {
						ts.Setenv("ROWS", fmt.Sprint(manyRows))
						ts.Check(os.WriteFile(ts.MkAbs(args[0]), largeTable(), 0o600))
					},
				},
			})
		})
	}
}

// bubble runs each script in a bubble of its own.
type bubble struct{ *testing.T }

func (b bubble) Run(name string, script func(testscript.T)) {
	b.T.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) { script(bubble{t}) })
	})
}

func (bubble) Parallel()     {} // Run has done it, because a bubble must not.
func (bubble) Verbose() bool { return testing.Verbose() }

// largeTable is a CSV file as export writes it.
func largeTable() []byte {
	out := bytes.NewBufferString("id,text\n")
	w := csv.NewWriter(out)
	texts := []string{"plain", "=1+1", "007", "1.50", "a \"quoted\" word", "two\nlines", "two\r\nlines", " spaces ", "日本😀", "12.5", "TRUE", "true", "", "1e400", "NaN", "Infinity", "-Infinity", "9999999999999998", "1e+21", "\ufeff"}
	for i := range manyRows {
		_ = w.Write([]string{fmt.Sprint("k", i), texts[i%len(texts)]}) // A buffer never fails.
	}
	w.Flush()

	// Unlike encoding/csv, export quotes a byte order mark, which import would drop at the start of a row.
	return bytes.ReplaceAll(out.Bytes(), []byte("\ufeff"), []byte("\"\ufeff\""))
}

// fake is the service and the spreadsheet of a script.
type fake struct {
	*sheetstest.Server
	id string
}

func connectTo(server *sheetstest.Server) connector {
	return func(ctx context.Context, _ *cli.Command) (*sheetsv4.Service, error) {
		return sheetsv4.NewService(ctx, option.WithHTTPClient(server.Client()))
	}
}

func (f *fake) run(ts *testscript.TestScript, neg bool, args []string) {
	time.Sleep(5 * time.Second)
	status := run(context.Background(), connectTo(f.Server), slices.Concat([]string{"sheetsq", "-spreadsheet", f.id}, args), ts.Stdout(), ts.Stderr())
	if (status != 0) != neg {
		ts.Fatalf("the exit status is %d", status)
	}
}

func (f *fake) edit(ts *testscript.TestScript, _ bool, args []string) {
	tabs := f.Tabs(f.id)
	i := slices.IndexFunc(tabs, func(tab *sheetsv4.SheetProperties) bool { return strings.HasPrefix(tab.Title, args[0]) })
	row, err := strconv.Atoi(args[1])
	ts.Check(err)
	column, err := strconv.Atoi(args[2])
	ts.Check(err)
	ts.Check(f.Edit(f.id, func(e *sheetstest.Editor) { e.Tab(tabs[i].Title).Set(row-1, column-1, args[3]) }))
}

func startFake(ts *testscript.TestScript, _ bool, args []string) {
	program, err := exec.LookPath("sheetsq")
	ts.Check(err)
	fake := exec.Command(program, append([]string{"fake"}, args...)...)
	out, err := fake.StdoutPipe()
	ts.Check(err)
	ts.Check(fake.Start())
	ts.Defer(func() {
		_ = fake.Process.Kill() // It may have ended.
		_ = fake.Wait()
	})
	lines := bufio.NewScanner(out)
	for range 2 {
		if !lines.Scan() {
			ts.Fatalf("the fake did not start")
		}
		name, value, _ := strings.Cut(strings.TrimPrefix(lines.Text(), "export "), "=")
		ts.Setenv(name, value)
	}
}
