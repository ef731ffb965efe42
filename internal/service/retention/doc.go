// Package retention trims the old entries of a service, forgets their IDs and removes finished keys, in the background.
//
// The goal is to bound the storage of a service with millions of idle keys, without causing conflicts with its
// commands, and without letting a message, routed command or timer be applied twice. docs/service/retention.md describes the
// policy, and internal/service/DESIGN.md#deletion-and-retention the design.
//
// # Invariants
//
//   - No entry is trimmed before every view's checkpoint has passed it and the key's state can be read without it.
//     The last entry of a key stays until the key is removed.
//   - An entry is trimmed only if it has expired, and so have all entries before it.
//   - The ID of a message, routed command or timer is forgotten only when its sender can no longer repeat it
//     (law RetentionRepeatsNoDelivery).
//   - Two clocks must agree that something has expired: the process's and the database's. If the database has no
//     clock, the start time of the previous pass replaces that clock, except in the very first pass
//     (law RetentionTrustsNoSingleClock).
//   - The stored position of a pass never moves past a key whose visit is running or was interrupted.
//
// The lease on a pass only avoids repeated work. Concurrent passes are safe.
//
// # Steps of a pass
//
// Every process with a policy runs a [Worker]. The workers of a service share one progress record, which is the state
// of a log in [Namespace].
//
//  1. Worker.passIfDue reads the progress and the clocks. If a pass is due, it computes the cutoffs, which are the
//     times before which entries, IDs and keys have expired.
//  2. Worker.passUnderLease takes the lease by a compare-and-swap of the progress, and renews it during the next
//     three steps. Each renewal also stores how far the pass has come.
//  3. Worker.advanceHorizons finds the oldest undelivered entry of each service that sends to this one. That yields
//     the sender's horizon: the time before which it cannot repeat a delivery.
//  4. Worker.runPass lists summaries of all logs, page by page. Worker.needsVisit picks the keys that may have work.
//  5. A visit applies the policy to one key. It forgets expired IDs, trims expired entries, drops an outdated state
//     that was kept for the service's previous Version, and removes the key if it is finished. A key that fails is
//     counted and skipped.
//  6. Worker.finishPass stores the outcome for [Worker.Health]. After a pass without failures it also stores the
//     cutoffs, so that later passes skip the idle keys that this one has examined.
//
// # Concurrency
//
// A visit makes one call at a time. For a short log those are mostly round trips, so if the engine groups concurrent
// calls, many idle short logs are visited at once, and the rate limit releases their calls in bursts: see
// Worker.newSlots and Worker.pace. A budget of bytes lowers their number if they are large. Only a few other logs are
// visited at once, which leaves the database's connections and locks to commands.
//
// # States of a pass
//
// The stored time of the lease's last renewal, progress.Renewed, gives the state of the latest pass:
//
//	State        Renewed                                 A worker that reads it
//	ended        zero                                    begins a new pass when that is due
//	running      within the last 15 s                    waits
//	interrupted  older, after a crash or a release       resumes the pass at its stored position
//
// # States of an entry
//
// An entry is first stored whole. Trimming leaves its offset and ID, and replaces its body by a stamp, which is a time
// no earlier than the entry's own. Forgetting then deletes the offset, the ID and the stamp, after which the ID can be
// committed again.
package retention
