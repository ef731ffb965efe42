// Package s3 stores records, views and rows in a bucket of Amazon S3, or of another server that has its conditional writes.
// It keeps no logs, so it runs no service.
//
//	db, err := s3.Open(ctx, client, "ledger", s3.Config{})
//	...
//	wallets, err := outbox.Open(write, outbox.OnEngine[Receipt](db.Kind("wallets")), Deposit.Key, outbox.Options{})
//
// For packages fold and projected, give [DB.Kind] to [durable.New] or [durable.NewRows]. The SDK's package has the same name
// as this one, so import one of the two under another.
//
// # How it works
//
// Each key has one object, its head, with its record and its latest rows. A batch reads the head, and replaces it if its ETag
// is still the same. So any number of processes may write a key, and a batch takes two requests, however many inputs it has.
// Older rows move to objects of their own, whose IDs each process keeps in a cache.
//
// The objects have a private format. Read them through goferry or ferryctl.
//
// # Limits
//
// With S3's latencies, a key takes about nine batches a second from all processes together. A record, a view and a row
// may each have up to 8 MiB. Keys and IDs may have any bytes.
//
// No lifecycle rule may delete the store's objects, because a key without its head looks new. [Open] refuses such a bucket.
//
// The store has been tested on SeaweedFS, MinIO and a fake of S3, and not yet on AWS. MinIO must have only one server pool.
// On Cloudflare R2, route each key to one process. Google Cloud Storage is not supported.
//
// The [manual] has the permissions, the requests and their cost, erasure, and how to back up and restore a store.
//
// [manual]: https://github.com/goferry/goferry/blob/main/docs/s3.md
package s3
