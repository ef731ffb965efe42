package hint

// Gatherer is a bundled engine that is known to take the larger batches of ferry.Config.GatherBelow, so outboxes and
// services on it gather by default. Find it with durable.As. The engine of etcd is none: see ferry/DESIGN.md#gathering.
type Gatherer interface {
	GathersByDefault()
}
