//go:build !nosheets

package demo

import (
	"context"
	"errors"
	"time"

	"google.golang.org/api/option"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/schedule"
)

// connect returns a client with application-default credentials, or without an ID that of a fake.
func connect(ctx context.Context, id string) (*sheetsv4.Service, string, error) {
	if id != "" {
		service, err := sheetsv4.NewService(ctx, option.WithScopes(sheetsv4.SpreadsheetsScope))
		return service, id, err
	}
	fake := sheetstest.New(sheetstest.Options{})
	service, err := fake.Service(ctx)
	return service, fake.Create("Ledger"), err
}

// openSheets opens the accounts in a spreadsheet. end also brings the visible sheets up to date.
func openSheets(ctx context.Context, id string) (engine durable.Engine, end func() error, err error) {
	config := sheets.Config{Tables: sheetstore.Tables("accounts")}
	if id == "" {
		config.Quota = -1 // The fake has none.
	}
	service, id, err := connect(ctx, id)
	if err != nil {
		return nil, nil, err
	}
	queue := sheets.Open(service, id, config)
	if err := queue.Initialize(ctx); err != nil {
		return nil, nil, err
	}
	db := sheetstore.New(queue)
	return paced{db.Kind("accounts")}, func() error {
		err := errors.Join(db.Close(ctx), queue.Close(ctx))
		for _, table := range config.Tables {
			err = errors.Join(err, queue.SyncProjection(ctx, table.Name))
		}
		return err
	}, nil
}

// paced delays scans of pending keys. The examples start one every 50 ms, which would use up the quota.
type paced struct{ durable.Engine }

func (p paced) List(ctx context.Context, of durable.Listing, from string) ([]string, string, error) {
	if of == durable.PendingKeys {
		if err := schedule.Sleep(ctx, 3*time.Second); err != nil {
			return nil, "", err
		}
	}
	return p.Engine.List(ctx, of, from)
}
