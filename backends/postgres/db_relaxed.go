package postgres

import "github.com/goferry/goferry/internal/stable/hint"

var (
	_ hint.FenceRepeater = engine{}
	_ hint.FenceRepeater = (*tableEngine[struct{}])(nil)
)

// MayRepeatFences implements [hint.FenceRepeater]. With synchronous_commit off, the crash of one server process can set
// the sequence of fences back. The server keeps its start time, so the [salt] stays the same.
func (e engine) MayRepeatFences() bool { return e.config.Durability == Relaxed }

// MayRepeatFences implements [hint.FenceRepeater].
func (e *tableEngine[Row]) MayRepeatFences() bool { return e.records.MayRepeatFences() }
