//go:build unix

package importer

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/mishap"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

// Law NoOvertaking: the reader is killed three times, and the server five times. The last reader imports most of the
// lines, so that a leak would show.
func TestAnImportIsExactThroughKillsAndOutages(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("kills processes and a server")
	}
	s := newScene(t)

	for _, percent := range []int{2, 7, 13} {
		s.awaitRows(percent)
		s.earlier = append(s.earlier, s.reader.Kill()...)
		s.startReader()
	}

	for _, percent := range []int{21, 31, 41, 51, 61} {
		s.awaitRows(percent)
		failedBefore := len(s.reported("outage"))
		s.server.Kill()
		s.await("a failed batch", func() bool { return len(s.reported("outage")) > failedBefore || s.isImported() })
		assert.Must(t, s.server.Run())
		s.pool.Reset()
	}

	s.await("the last offset", s.isImported)
	s.checkAgainstModel()
	if len(s.reported("outage")) == 0 {
		t.Error("no outage has failed a batch")
	}

	heaps := numbersOf("heap", s.reader.Lines())
	early, late := slices.Max(heaps[:len(heaps)/2]), slices.Max(heaps[len(heaps)/2:])
	t.Logf("%d batches failed; the live heap had at most %d kB, and later %d kB", len(s.reported("outage")), early/1000, late/1000)
	if late > early+1<<20 {
		t.Errorf("the live heap grows: %v", heaps)
	}
}

// scene is a server with a reader.
type scene struct {
	t       *testing.T
	server  *pgserver.Server
	pool    *pgxpool.Pool
	reader  *mishap.Process
	earlier []string // the reports of the killed readers
}

func newScene(t *testing.T) *scene {
	server := assert.Value(pgserver.Start())
	t.Cleanup(func() { server.Close() })

	pool := assert.Value(pgxpool.New(t.Context(), server.ConnString("postgres")))
	t.Cleanup(pool.Close)
	assert.Must(t, postgres.Migrate(t.Context(), pool, postgres.Config{}))
	assert.Must(t, assert.Err(pool.Exec(t.Context(), Schema)))

	s := &scene{t: t, server: server, pool: pool}
	s.startReader()
	t.Cleanup(func() { s.reader.Kill() })
	return s
}

func (s *scene) startReader() {
	saved := slices.Max(append(numbersOf("saved", s.earlier), 0))
	cmd := exec.Command(os.Args[0], "-reader.database="+s.server.ConnString("postgres"),
		fmt.Sprint("-reader.offset=", saved), fmt.Sprint("-lines=", *lineCount), fmt.Sprint("-chunk=", *chunkSize))
	cmd.Stderr = os.Stderr
	s.reader = assert.Value(mishap.Start(cmd, reportPrefix))
}

// reported returns the numbers that all readers have reported for an event.
func (s *scene) reported(event string) []int {
	return numbersOf(event, slices.Concat(s.earlier, s.reader.Lines()))
}

func (s *scene) isImported() bool { return slices.Contains(s.reported("saved"), *lineCount) }

func numbersOf(event string, reports []string) (numbers []int) {
	for _, report := range reports {
		if number, ok := strings.CutPrefix(report, event+" "); ok {
			numbers = append(numbers, assert.Value(strconv.Atoi(number)))
		}
	}
	return numbers
}

func (s *scene) await(what string, happened func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(5 * time.Minute); !happened(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("waited in vain for %s", what)
		}
	}
}

// awaitRows waits until the hot account has reached that part of the lines.
func (s *scene) awaitRows(percent int) {
	s.t.Helper()
	var ids []string
	for n := range 50 {
		ids = append(ids, strconv.Itoa(*lineCount*percent/100+n))
	}

	s.await(fmt.Sprint(percent, " % of the rows"), func() (found bool) {
		const query = "SELECT EXISTS (SELECT FROM entry WHERE account = $1 AND id = ANY($2))"
		assert.Must(s.t, s.pool.QueryRow(s.t.Context(), query, hotAccount, ids).Scan(&found))
		return found
	})
}

// checkAgainstModel compares the rows, and the lines that were set aside, with one pass over the lines.
func (s *scene) checkAgainstModel() {
	type row struct {
		Account, ID string
		Entry
	}

	var want []row
	var wantAside []int
	balances := map[string]int64{}
	for n := range *lineCount {
		line, bad := lineAt(n)
		if bad {
			wantAside = append(wantAside, n)
			continue
		}

		covered := balances[line.Account] >= -line.Cents
		if covered {
			balances[line.Account] += line.Cents
		}
		want = append(want, row{line.Account, line.ID, Entry{line.Cents, balances[line.Account], !covered}})
	}

	rows, _ := s.pool.Query(s.t.Context(), "SELECT account::text, id, cents, balance, declined FROM entry ORDER BY id::int")
	got := assert.Value(pgx.CollectRows(rows, pgx.RowToStructByName[row]))
	assert.Equal(s.t, len(got), len(want))
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			s.t.Fatalf("got the row %+v, want %+v", got[i], want[i])
		}
	}

	aside := s.reported("aside")
	slices.Sort(aside)
	assert.EqualSlices(s.t, slices.Compact(aside), wantAside)
}
