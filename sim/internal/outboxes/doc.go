// Package outboxes explores every interleaving of small scenarios of package outbox, one request of its table at a
// time. Package records cannot do that, because its pipelines never remove an entry from a record.
//
// It has only tests.
package outboxes
