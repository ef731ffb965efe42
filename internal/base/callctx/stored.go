package callctx

import "context"

// storedOnlyKey has the key of a read as its value. The type of the record and that key limit the request to one read: the
// user's read function may pass its context to another pipeline, whose state it does need.
type storedOnlyKey[Record any] struct{}

// WithStoredOnly tells a read of the Record of key to return only what is stored. If the key has no record, the read does
// not call the function of outbox.StartFrom.
func WithStoredOnly[Record any](ctx context.Context, key any) context.Context {
	return context.WithValue(ctx, storedOnlyKey[Record]{}, key)
}

// StoredOnly reports whether ctx comes from [WithStoredOnly] for the Record of key.
func StoredOnly[Record any](ctx context.Context, key string) bool {
	requested, ok := ctx.Value(storedOnlyKey[Record]{}).(string)
	return ok && requested == key
}
