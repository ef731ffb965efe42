package postgres

import "github.com/goferry/goferry/internal/store/bundled"

var (
	_ bundled.Engine = engine{}
	_ bundled.Engine = (*tableEngine[struct{}])(nil)
)

// Traits implements [bundled.Engine].
func (e engine) Traits() bundled.Traits {
	return bundled.Traits{
		GatherBelow:  bundled.UsualGatherBelow,
		ChecksUnread: true,
		SharesExpiry: true,

		// With a single slot, a waiting round would leave none for other work.
		HasRounds: e.config.MaxViewConns >= 2,

		// With synchronous_commit off, the crash of one server process can set the sequence of fences back. The server
		// keeps its start time, so the [salt] stays the same.
		MayRepeatFences: e.config.Durability == Relaxed,
	}
}

// Traits implements [bundled.Engine]. They are those of the records, without what concerns logs.
func (e *tableEngine[Row]) Traits() bundled.Traits {
	traits := e.records.Traits()
	traits.ChecksUnread = false
	traits.SharesExpiry = false
	return traits
}
