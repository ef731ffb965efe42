//go:build unix

package importer

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

var (
	lineCount = flag.Int("lines", 40_000, "how many lines to import")
	chunkSize = flag.Int("chunk", 2_000, "how many lines a chunk has")
	database  = flag.String("reader.database", "", "run no test, but import into this database")
	offset    = flag.Int("reader.offset", 0, "the saved offset of that import")
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *database != "" {
		read(context.Background())
		return
	}
	m.Run()
}

// read is the process that the test kills. All its settings are defaults.
func read(ctx context.Context) {
	pool := assert.Value(pgxpool.New(ctx, *database))
	db := assert.Value(postgres.Open(ctx, pool, postgres.Config{}))
	engine := assert.Value(postgres.OpenTable[Entry](ctx, db, "wallets", postgres.Table{Name: "entry", Key: "account", ID: "id"}))
	table := outbox.OnEngine[Entry](engine)

	observer := ferry.Observer{BatchEnded: func(_ context.Context, b ferry.Batch, err error) {
		if err != nil && !failure.IsPermanent(err) {
			report("outage", b.Size)
		}
	}}
	wallets := assert.Value(outbox.Open(Write, table, accountOf, outbox.Options{Lanes: ferry.Config{Observer: observer}}))

	assert.PanicOn(Run(ctx, wallets, &generated{next: *offset}))
}

const (
	reportPrefix = "reader: "
	hotAccount   = "0"
)

// report tells the test, which outlives this process, and so plays its durable storage.
func report(event string, number int) { fmt.Println(reportPrefix+event, number) }

// lineAt generates line n. Half of the lines are for one account. Balances stay low, so that many withdrawals are declined.
func lineAt(n int) (line Line, bad bool) {
	random := rand.New(rand.NewPCG(1, uint64(n)))
	line = Line{Account: hotAccount, ID: strconv.Itoa(n), Cents: 2*random.Int64N(100) - 111}
	if random.IntN(2) == 0 {
		line.Account = strconv.Itoa(1 + n/100 + random.IntN(200))
	}

	switch n % 5_000 {
	case 1_500:
		line.Cents = 0
	case 2_500, 2_501, 2_502:
		line.Account = "no number"
	case 3_500, 3_501, 3_502:
		line.Account = "\xff"
	default:
		return line, false
	}
	return line, true
}

// generated is the source of those lines.
type generated struct{ next int }

func (g *generated) Next(context.Context) (chunk []Line, err error) {
	if g.next == *lineCount {
		return nil, io.EOF
	}

	for ; g.next < *lineCount && len(chunk) < *chunkSize; g.next++ {
		line, _ := lineAt(g.next)
		chunk = append(chunk, line)
	}
	return chunk, nil
}

func (g *generated) SetAside(_ context.Context, line Line, _ error) error {
	report("aside", assert.Value(strconv.Atoi(line.ID)))
	return nil
}

func (*generated) NotAside(_ context.Context, chunk []Line) ([]Line, error) { return chunk, nil }

func (g *generated) SaveOffset(context.Context) error {
	runtime.GC()
	runtime.GC() // The second collection empties the pools.

	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	report("heap", int(memory.HeapAlloc))

	report("saved", g.next)
	return nil
}
