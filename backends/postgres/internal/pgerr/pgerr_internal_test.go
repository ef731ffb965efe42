package pgerr

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable/group"
	"github.com/goferry/goferry/failure"
)

func TestClasses(t *testing.T) {
	t.Parallel()
	said := func(code string) error { return &pgconn.PgError{Severity: "ERROR", Code: code} }
	tests := []struct {
		name    string
		err     error
		want    error
		forGood error // The cause of what is refused for good.
	}{
		{"serialization failure", said("40001"), backends.ErrRefused, nil},
		{"deadlock", said("40P01"), backends.ErrRefused, nil},
		{"lock not available", said("55P03"), backends.ErrRefused, nil},
		{"statement timeout", said("57014"), backends.ErrRefused, nil},
		{"disk full", said("53100"), backends.ErrRefused, nil},
		{"too large", said("54000"), backends.ErrRefused, backends.ErrTooLarge},
		{"too complex", said("54001"), backends.ErrRefused, backends.ErrTooLarge},
		{"not in the encoding", said("22021"), backends.ErrRefused, backends.ErrInvalid},
		{"no letter for it", said("22P05"), backends.ErrRefused, backends.ErrInvalid},
		{"a constraint", said("23514"), backends.ErrRefused, backends.ErrInvalid},
		{"no such table", said("42P01"), backends.ErrRefused, nil},
		{"read only", said("25006"), backends.ErrRefused, nil},
		{"wrapped", fmt.Errorf("around: %w", said("40P01")), backends.ErrRefused, nil},
		{"completion unknown", said("40003"), backends.ErrUnknown, nil},
		{"connection exception", said("08000"), backends.ErrUnknown, nil},
		{"connection failure", said("08006"), backends.ErrUnknown, nil},
		{"transaction resolution unknown", said("08007"), backends.ErrUnknown, nil},
		{"protocol violation", said("08P01"), backends.ErrUnknown, nil},
		{"admin shutdown", said("57P01"), backends.ErrUnknown, nil},
		{"crash shutdown", said("57P02"), backends.ErrUnknown, nil},
		{"cannot connect now", said("57P03"), backends.ErrUnknown, nil},
		{"any other end of the session", &pgconn.PgError{Severity: "FATAL", Code: "57P05"}, backends.ErrUnknown, nil},
		{"translated severity", &pgconn.PgError{Severity: "ВАЖНО", SeverityUnlocalized: "FATAL", Code: "57P05"}, backends.ErrUnknown, nil},
		{"wraparound", &pgconn.PgError{Code: "54000", Routine: "GetNewTransactionId"}, backends.ErrRefused, nil},
		{"panic", &pgconn.PgError{Severity: "PANIC", Code: "XX000"}, backends.ErrUnknown, nil},
		{"end of the stream", io.ErrUnexpectedEOF, backends.ErrUnknown, nil},
		{"deadline", context.DeadlineExceeded, backends.ErrUnknown, nil},
		{"anything", errors.New("anything"), backends.ErrUnknown, nil},
		{"no connection", NotSent(io.ErrUnexpectedEOF), backends.ErrRefused, nil},
		{"closed", group.ErrClosed, backends.ErrRefused, ErrClosed},
		{"standby", ErrStandby, backends.ErrRefused, nil},
		{"classed", &backends.Error{Class: backends.ErrConflict}, backends.ErrConflict, nil},
		{"invalid before it is sent", fmt.Errorf("%w: a key", backends.ErrInvalid), backends.ErrRefused, backends.ErrInvalid},
		{"too large before it is sent", fmt.Errorf("%w: a key", backends.ErrTooLarge), backends.ErrRefused, backends.ErrTooLarge},
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, tt := range tests {
		err := Classify(t.Context(), tt.err)
		if e, ok := errors.AsType[*backends.Error](err); !ok || !errors.Is(e.Class, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, e, tt.want)
		}
		if failure.IsPermanent(err) != (tt.forGood != nil) || tt.forGood != nil && !errors.Is(err, tt.forGood) {
			t.Errorf("%s: got %v, want it for good: %v", tt.name, err, tt.forGood)
		}
		want := backends.ErrUnknown // After the end of the context, the outcome of everything without a class is unknown.
		if errors.Is(tt.want, backends.ErrConflict) {
			want = backends.ErrConflict
		}
		if e, ok := errors.AsType[*backends.Error](Classify(ended, tt.err)); !ok || !errors.Is(e.Class, want) {
			t.Errorf("%s, ended: got %v, want %v", tt.name, e, want)
		}
	}
	if err := Classify(t.Context(), nil); err != nil {
		t.Errorf("got %v, want nil", err)
	}
}

func TestAContextHasNoLoggedParameters(t *testing.T) {
	t.Parallel()
	contexts := []string{
		"",
		`while updating tuple (0,1) in relation "invoice"`,
		"SQL statement \"SELECT 1 WHERE $1 = 'a'\"\nPL/pgSQL function react() line 1 at EXECUTE",
		"unnamed portal parameter $1 = '...'", // The server could not parse that one.
	}
	parameters := []string{
		"unnamed portal with parameters: $1 = 'a\nPL/pgSQL function ()', $2 = '7'",
		`portal "p" with parameters: $1 = NULL`,
		"portail non nommé avec les paramètres : « $1 = 'a' »",
		"パラメータを持つ無名ポータル: $1 = 'a'",
	}

	for _, want := range contexts {
		for _, line := range parameters {
			where := strings.TrimPrefix(want+"\n"+line, "\n")
			if got := Context(&pgconn.PgError{Where: where}); got != want {
				t.Errorf("%q: got %q, want %q", where, got, want)
			}
		}
	}
}
