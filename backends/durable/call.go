package durable

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/base/blame"
	"github.com/goferry/goferry/internal/store/enginecall"
)

// This file has the steps that the record stores and the log store share around each call to their engine. An operation
// begins with prepareKey. It then encodes its other arguments (errors go through invalidError), calls the engine
// (engineError), and decodes the result (undecodableError).

// prepareKey begins the operation op by returning the text under which the engine stores key. It fails if
// ctx has ended or key cannot be encoded.
func prepareKey[K comparable](ctx context.Context, op string, keys codec.Codec[K, string], key K) (string, error) {
	// backends.Ended checks ctx too, but it takes key as an interface value. Without this check, that conversion would
	// allocate even when ctx has not ended.
	if ctx.Err() != nil {
		return "", backends.Ended(ctx, op, key)
	}

	keyText, err := encode(keys, func() K { return key })
	if err != nil {
		return "", invalidError(op, key, err)
	}
	return keyText, nil
}

// invalidError returns the error of an operation that was not sent to the engine, because it was given
// something that cannot be stored.
func invalidError(op string, key any, err error) error {
	cause := fmt.Errorf("%w: %w", backends.ErrInvalid, err)
	return &backends.Error{Op: op, Key: key, Class: backends.ErrRefused, Err: cause}
}

// engineError adds the operation and the key to an engine's error, and returns nil if err is nil.
func engineError(ctx context.Context, op string, key any, err error) error {
	return enginecall.Error(ctx, op, key, err)
}

// undecodableError returns the error for stored data that this build cannot decode.
func undecodableError(op string, key any, err error) error {
	cause := fmt.Errorf("%w: %w", backends.ErrUndecodable, err)
	return &backends.Error{Op: op, Key: key, Class: backends.ErrRefused, Err: cause}
}

// withAccepted adds the IDs of the rows or entries that a read has found to its undecodableError. A fold then does not
// report their inputs as not written.
func withAccepted[ID comparable, T any](err error, ids codec.Codec[ID, string], found []T, idText func(T) string) error {
	var accepted []ID
	for _, stored := range found {
		if id, err := ids.Decode(idText(stored)); err == nil {
			accepted = append(accepted, id)
		}
	}

	if storeErr, ok := errors.AsType[*backends.Error](err); ok {
		storeErr.Err = blame.Accepted(accepted, storeErr.Err)
	}
	return err
}

// readLag asks an engine how far a view is behind, by calling the function read. If ctx has ended, it fails instead.
func readLag(ctx context.Context, read func(context.Context) (backends.Lag, error)) (backends.Lag, error) {
	if err := backends.Ended(ctx, "lag", nil); err != nil {
		return backends.Lag{}, err
	}

	lag, err := read(ctx)
	return lag, engineError(ctx, "lag", nil, err)
}

// listKeys yields the decoded keys of all pages of a listing. readPage follows the rules of [Engine].List for
// cursors.
//
// For a key that cannot be decoded, listKeys yields an error and continues with the next key. For a page that
// cannot be read, it yields the error and stops.
func listKeys[K comparable](
	ctx context.Context, keys codec.Codec[K, string],
	readPage func(cursor string) (keyTexts []string, next string, err error),
) iter.Seq2[K, error] {
	return func(yield func(K, error) bool) {
		var none K
		cursor := ""
		for {
			if err := backends.Ended(ctx, "list", nil); err != nil {
				yield(none, engineError(ctx, "list", nil, err))
				return
			}
			keyTexts, next, err := readPage(cursor)
			if err != nil {
				yield(none, engineError(ctx, "list", nil, err))
				return
			}

			for _, keyText := range keyTexts {
				key, err := keys.Decode(keyText)
				if err != nil {
					key = none
					err = undecodableError("list", keyText, err)
				}
				if !yield(key, err) {
					return
				}
			}

			if next == "" {
				return
			}
			cursor = next
		}
	}
}
