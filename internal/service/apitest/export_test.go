package apitest_test

import (
	"context"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/introspect"
	"github.com/goferry/goferry/internal/service/relay"
)

func coreOf[S, C, E any](s *goferry.Service[S, C, E]) *service.Service {
	return introspect.CoreOf(s).(*service.Service)
}

func logsOf[S, C, E any](s *goferry.Service[S, C, E]) envelope.Store { return coreOf(s).Store }

func logsIn(db goferry.DB, namespace string) envelope.Store {
	return service.OpenStorage(db, namespace).Store
}

// purge removes the log of a key, without the checks of ferryctl.
func purge[S, C, E any](ctx context.Context, s *goferry.Service[S, C, E], key string) error {
	log, err := logsOf(s).Read(ctx, key)
	if err != nil {
		return err
	}
	return coreOf(s).Logs.Delete(ctx, key, log)
}

// openIdle is Open without any background work. The service needs no Close.
func openIdle[S, C, E any](ctx context.Context, db goferry.DB, d goferry.Definition[S, C, E]) (*goferry.Service[S, C, E], error) {
	s, err := introspect.OpenIdle(ctx, db, d)
	return s.(*goferry.Service[S, C, E]), err
}

// readMessage reads the first message of an entry, and returns a function that delivers it.
func readMessage[S, C, E any](ctx context.Context, s *goferry.Service[S, C, E], key string, offset int64) (deliver func() error) {
	for row, err := range logsOf(s).Entries(ctx, key, offset, offset+1) {
		letter := relay.Letter{Message: row.Entry.Messages[0], ID: envelope.MessageID(key, row, 0), From: key, Lease: relay.NewLease()}
		deliver = func() error {
			if err == nil {
				_, err = coreOf(s).SubmitLetters(ctx, []relay.Letter{letter})
			}
			return err
		}
	}
	return deliver
}
