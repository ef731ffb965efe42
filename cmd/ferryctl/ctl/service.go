package ctl

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/admin"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/stuck"
)

// retentionKind is the namespace in which the retention of all services keeps its progress.
const retentionKind = "goferry.retention"

// startsKind matches the results of erase.StartsOf.
var startsKind = regexp.MustCompile(`\.starts\.[0-9a-f]{8}$`)

// service returns the operations on the logs of kind, which are the same as those of goferry.Service.
func (s *session) service(kind string, logs durable.LogEngine) (admin.Service, error) {
	existing, err := s.allKinds()
	starts, _ := s.Store.Kind(companionOf(kind, erase.StartsOf, existing)).(durable.LogEngine)
	return admin.Of(kind, logs, starts, storeRetry), err
}

// companionOf returns the namespace with the timers or the starts of the service in kind, according to nameFor.
//
// A wrapper around a goferry.DB may add a prefix to every namespace. nameFor hashes the name that the service has
// without it, so the existing namespaces show where such a prefix ends.
func companionOf(kind string, nameFor func(service string) string, existing []string) string {
	// The longest prefix comes first, because a ferryctl that knew no prefixes may have created the name without one.
	for prefix := len(kind) - 1; prefix > 0; prefix-- {
		name := kind[:prefix] + nameFor(kind[prefix:])
		if slices.Contains(existing, name) {
			return name
		}
	}
	return nameFor(kind)
}

// companionsOf returns the namespaces for the timers and the starts of the service in kind, which need not exist.
func companionsOf(kind string, existing []string) []string {
	return []string{companionOf(kind, stuck.TimersOf, existing), companionOf(kind, erase.StartsOf, existing)}
}

// isRetentionKind reports whether kind is retentionKind, with any prefix.
func isRetentionKind(kind string) bool { return strings.HasSuffix(kind, retentionKind) }

// isInternalKind reports whether kind has the facts of a service or the progress of retention.
func isInternalKind(kind string) bool { return isRetentionKind(kind) || startsKind.MatchString(kind) }

// isUnaskedInternal reports whether kind is internal, and -kind does not name it. Such a kind appears without the user's
// doing, so it must not make a command ambiguous.
func (s *session) isUnaskedInternal(kind string) bool {
	return isInternalKind(kind) && !slices.Contains(s.StringSlice("kind"), kind)
}

// checkErasable fails if kind has the facts of a service or the progress of retention. Their logs look like the keys of
// a service, but goferry.Service cannot reach them, and a route would repeat its commands without them.
func checkErasable(kind string) error {
	if isInternalKind(kind) {
		return fmt.Errorf("%w: %s has goferry's own data, and not the keys of a service", backends.ErrInvalid, kind)
	}
	return nil
}

// removesKeys reports whether kind has a service whose retention may have removed keys.
func (s *session) removesKeys(ctx context.Context, kind string) (bool, error) {
	logs, hasLogs := s.Store.Kind(kind).(durable.LogEngine)
	if !hasLogs {
		return false, nil
	}

	stored, err := s.service(kind, logs)
	if err != nil {
		return false, err
	}
	return stored.RemovesKeys(ctx)
}
