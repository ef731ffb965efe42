package main

import (
	"bytes"
	"io"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/goferry/goferry/internal/suites/fullsize"
)

func TestAtFullSize(t *testing.T) {
	fullsize.WantSource(t, "main.go", "outbox.Options{})")

	// The runs are not parallel, because the emulator serves one request at a time.
	t.Run("one process", func(t *testing.T) { testAtFullSize(t, fullsize.OneProcess(t)) })
	t.Run("three processes", func(t *testing.T) { testAtFullSize(t, fullsize.ThreeProcesses(t)) })
}

func testAtFullSize(t *testing.T, run *fullsize.Run) {
	run.Rounds = 1

	// The replies are lost below the SDK, which resends the request.
	ledger := newTable(t)
	ledger.client = dynamodb.New(ledger.client.Options(), func(options *dynamodb.Options) {
		options.HTTPClient = &http.Client{Transport: fullsize.Transport{Run: run, Next: http.DefaultTransport, IsWrite: isSwap}}
	})

	fullsize.Outbox[account, posting, line]{
		Write: write,
		Table: ledger,
		Input: func(in fullsize.Input) posting {
			return posting{Account: fullsize.Key, ID: in.ID, Cents: int64(in.Cents)}
		},
		Row: func(l fullsize.Line) line {
			return line{Number: int64(l.Number + 1), Cents: int64(l.Cents), Balance: int64(l.Balance)}
		},
		State: func(last fullsize.Line) account {
			return account{Balance: int64(last.Balance), Lines: int64(last.Number + 1)}
		},

		RejectsOverdrafts: true,
	}.Test(run)
}

// isSwap reports whether request writes a record. Rows keep their replies, because the SDK's backoff takes real time.
func isSwap(request *http.Request) bool {
	body, err := io.ReadAll(request.Body)
	request.Body = io.NopCloser(bytes.NewReader(body))
	return err == nil && bytes.Contains(body, []byte(`"etag"`))
}
