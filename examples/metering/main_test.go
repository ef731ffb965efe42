package main

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var records = flag.Int("records", 3*chunk, "the size of the file in TestKilledAndRestarted")

func TestMain(m *testing.M) {
	if os.Getenv("METERING_CHILD") != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

func write(t *testing.T, text string) (database, path string) {
	database, path = filepath.Join(t.TempDir(), "usage.db"), filepath.Join(t.TempDir(), "usage.csv")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return database, path
}

func TestKilledAndRestarted(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	var file, want strings.Builder
	var totals [100]int
	file.WriteString("id,customer,units\n")
	for i := range *records {
		fmt.Fprintf(&file, "r%d,c%02d,%d\n", i, i%len(totals), i%997)
		totals[i%len(totals)] += i % 997
	}
	for customer, total := range totals {
		fmt.Fprintf(&want, "c%02d\t%d\n", customer, total)
	}
	database, path := write(t, file.String())

	child := exec.Command(os.Args[0], database, path)
	child.Env = append(os.Environ(), "METERING_CHILD=1")
	progress, err := child.StderrPipe()
	if err == nil {
		err = child.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines, third := bufio.NewScanner(progress), fmt.Sprint(max(1, *records/3/chunk)*chunk, " records stored")
	for lines.Scan() && lines.Text() != third {
	}
	_ = child.Process.Kill()
	if _ = child.Wait(); child.ProcessState.Exited() {
		t.Fatalf("the first run ended before it was killed, after %q", lines.Text())
	}
	var got strings.Builder
	if err := run(t.Context(), database, path, &got); err != nil || got.String() != want.String() {
		t.Errorf("got %v and the totals\n%s\nwant\n%s", err, &got, &want)
	}
}

func TestFiles(t *testing.T) {
	const header = "id,customer,units\n"
	for file, want := range map[string]string{
		header + "1,a,2\n1,a,2\n2,a,3":                            "a\t5\n",
		"\uFEFF\"Units\", ID ,Customer\r\n\r\n,,\r\n7 ,1, a \r\n": "a\t7\n",
		"":                             "line 1: want a header",
		"id;customer;units\n1;a,b;2\n": "a,b\t2\n",
		"id,customer,units,units\n":    "line 1: want a header",
		header + "\n1,a,1.000\n":       `line 3: units is "1.000"`,
		header + "1,a,1,000\n":         "line 2: wrong number of fields",
		header + "1,,1\n":              "line 2: id or customer is empty",
		header + "1,\xe9,1\n":          "line 2: id or customer is not valid text",
		header + "1,a,1\n1,a,2\n":      `line 3: ferry: key "a": not written: goferry: the ID was used for a different command`,
		header + "1,a,1\n2,a,9223372036854775807\n": "line 3: the total would overflow",

		header + "1,a b,2.0\n2,a\u00a0b,3\n": "a b\t5\n",

		"\uFEFF" + header + "1,a,5\n\uFEFF1,a,5\n\uFEFF\"2\",a,1\n":                     "a\t6\n",
		"\xff\xfe" + strings.Join(strings.Split(header+"1,a,5\n", ""), "\x00") + "\x00": "a\t5\n",
	} {
		database, path := write(t, file)
		var got strings.Builder
		if err := run(t.Context(), database, path, &got); got.String() != want && !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %q, %v, want %q", file, &got, err, want)
		}
	}
}
