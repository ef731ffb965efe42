// Package goferry turns two pure functions into a durable, idempotent, event-sourced service.
//
//	wallet := goferry.Define("wallet", decide, evolve)
//	wallets, err := goferry.Open(ctx, db, wallet)
//	defer wallets.Close(ctx)
//	result, err := wallets.Submit(ctx, "alice", requestID, Withdraw{Cents: 500})
//
// Each key has a state of type S and an append-only log. A command of type C becomes one [Entry],
// which holds events of type E or a [Rejection]. Any number of processes may share a database.
//
//   - Set up: [Define], [Open], [Service.Close].
//   - Write: [Service.Submit], [Service.SubmitRequest], [Service.SubmitAll], a [Message] from one key to
//     another, and a [Route] between services or with a timer.
//   - Read: [Service.State], [Service.Lookup], [Service.History], [Service.HistoryBefore], [Service.Follow],
//     [Service.ListKeys].
//   - React: [TxView], [AwaitedView], [Subscription], [BatchSubscription].
//   - Remove: [Retention], [Service.Trim], [Service.Delete].
//   - Operate: [Service.Live], [Service.Health], [Service.Lag], [Service.RejectMessages].
//   - Test: [Memory], [WithFaults], [Service.WaitIdle].
//
// # Idempotency
//
// A command is committed at most once per key and ID, and that ID always gets the same result,
// including a rejection. After any error it is safe to resubmit with the same ID.
//
// # Order
//
// The commands of a key are decided one at a time, and concurrent ones share a commit. Views get
// the entries of a key in order. There is no order and no transaction across keys.
//
// # Lower levels
//
// The package composes packages ferry, fold and projected. Use those directly for other key types,
// encodings or stores.
package goferry
