// Package schedule provides composable retry and repetition policies.
//
// Build a [Schedule] and pass it to [Retry] or [Repeat]:
//
//	policy := schedule.Exponential(10 * time.Millisecond).Capped(time.Second).Jittered().And(schedule.Recurs(5))
//	user, err := schedule.Retry(ctx, policy, fetchUser)
//
// A method applies to everything before it. Jittered().Capped(d) never exceeds d;
// Capped(d).Jittered() spreads capped delays around d; Capped(d).JitteredBetween(0.5, 1) spreads
// them without exceeding d.
//
// # Index
//
//   - Counts: [Stop], [Once], [Recurs], [Forever].
//   - Backoff: [Spaced], [Linear], [Exponential], [ExponentialFactor], [Fibonacci], [Durations].
//   - Fixed rate: [Fixed], [Windowed].
//   - Combining: [Schedule.And], [Schedule.Or], [Schedule.Then].
//   - Restarting: [Schedule.Repeated], [Schedule.ResetAfter].
//   - Time limits: [Schedule.UpTo], [Schedule.Within].
//   - Errors: [Schedule.While], [Schedule.Until], [WhileFailure], [Schedule.Tap].
//   - Adjusting delays: [Schedule.Jittered], [Schedule.JitteredBetween], [Schedule.Capped],
//     [Schedule.AddDelay], [Schedule.Delayed].
//   - Running: [Retry], [Repeat], [Schedule.Start] and [Run.Next], [Sleep].
//   - Inside a ferry's batch function: [RetryFailures], [Pause], [Holding].
//
// # Concurrency
//
// A Schedule is immutable, and its runs are independent. Callbacks given to While, Until, Delayed,
// Tap and [WhileFailure] are shared by all runs, so they must be safe for concurrent use if the
// schedule is shared. The zero value is [Stop].
//
// # Time
//
// Delays saturate at the largest [time.Duration]. Jitter is uniform, independent for each delay,
// and lock-free.
//
// A run's clock starts when the first attempt ends. [Fixed], [Windowed], [Schedule.UpTo],
// [Schedule.Within] and [Schedule.ResetAfter] count from there or, after [Schedule.Then] and inside
// [Schedule.Repeated], from their own first step. The clock is monotonic and works with
// testing/synctest.
//
// Cancellation interrupts a wait and prevents further attempts. The error then wraps both the last
// failure and the context's error.
//
// # Panics
//
// Invalid arguments panic with a message that names them. Panics in callbacks and operations are
// not recovered.
//
// # Differences from ZIO
//
// Schedules behave like their ZIO 2 namesakes, without outputs and with three differences: a
// [Schedule.Repeated] that would restart endlessly without progress stops, negative delays become
// zero, and a finished [Run] stays finished.
package schedule
