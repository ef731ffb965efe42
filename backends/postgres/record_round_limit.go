package postgres

import "github.com/goferry/goferry/internal/stable/hint"

var (
	_ hint.RoundLimiter = engine{}
	_ hint.RoundLimiter = (*tableEngine[struct{}])(nil)
)

// HasRounds implements [hint.RoundLimiter]. With a single slot, a waiting round would leave none for other work.
func (e engine) HasRounds() bool { return e.config.MaxViewConns >= 2 }

// HasRounds implements [hint.RoundLimiter].
func (e *tableEngine[Row]) HasRounds() bool { return e.records.HasRounds() }
