//go:build nosheets

package demo

import (
	"context"
	"errors"

	"github.com/goferry/goferry/backends/durable"
)

// openSheets stands in for that of sheets.go. make demo sets the tag, so that it need not download and compile
// Google's client. The tag opts out rather than in, so that a plain go run has every store.
func openSheets(context.Context, string) (engine durable.Engine, end func() error, err error) {
	return nil, nil, errors.New("this build has no Google Sheets: run it without -tags nosheets")
}
