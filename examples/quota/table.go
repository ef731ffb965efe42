package quota

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"slices"
	"unicode/utf8"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
)

// Table is an [outbox.Table] on an HTTP store. Each of its rows is a number, and takes a request of its own.
type Table struct{ Client Client }

// Message is the JSON of the store's requests and replies. Each uses only some of the fields.
type Message struct {
	Key     string         `json:"key,omitempty"`
	Token   string         `json:"token,omitempty"`
	Body    []byte         `json:"body,omitempty"`
	Pending bool           `json:"pending,omitempty"`
	ID      string         `json:"id,omitempty"`
	Row     int            `json:"row,omitempty"`
	IDs     []string       `json:"ids,omitempty"`
	Rows    map[string]int `json:"rows,omitempty"`
	Keys    []string       `json:"keys,omitempty"`
}

// Get returns the record of key.
func (t Table) Get(ctx context.Context, key string) (body []byte, token string, err error) {
	reply, err := t.post(ctx, "/get", Message{Key: key})
	return reply.Body, reply.Token, err
}

// Swap replaces the record of key, if that still has this token.
func (t Table) Swap(ctx context.Context, key, token string, body []byte, pending bool) (next string, err error) {
	reply, err := t.post(ctx, "/swap", Message{Key: key, Token: token, Body: body, Pending: pending})
	return reply.Token, err
}

// Insert stops at the first throttle that Retry returns, because each further request would be refused too.
func (t Table) Insert(ctx context.Context, key string, entries []outbox.Entry[int]) []error {
	errs := make([]error, len(entries))

	var err error
	for i, entry := range entries {
		if !isThrottle(err) {
			_, err = t.post(ctx, "/insert", Message{Key: key, ID: entry.ID, Row: entry.Row})
		}
		errs[i] = err // An unsent row gets the throttle too. A nil error would say that it is written.
	}
	return errs
}

// Find returns the rows of key that have one of ids.
func (t Table) Find(ctx context.Context, key string, ids []string) (map[string]int, error) {
	reply, err := t.post(ctx, "/find", Message{Key: key, IDs: ids})
	return reply.Rows, err
}

// PendingKeys yields the keys whose records are pending.
func (t Table) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		reply, err := t.post(ctx, "/pending", Message{})
		if err != nil {
			yield("", err)
			return
		}

		for _, key := range reply.Keys {
			if !yield(key, nil) {
				return
			}
		}
	}
}

func (t Table) post(ctx context.Context, path string, request Message) (Message, error) {
	// JSON would replace the invalid bytes, so that two keys or IDs could become one.
	if notUTF8(request.Key) || notUTF8(request.ID) || slices.ContainsFunc(request.IDs, notUTF8) {
		return Message{}, backends.ErrInvalid
	}
	body, err := json.Marshal(request)
	if err != nil {
		return Message{}, err
	}

	body, err = t.Client.send(ctx, http.MethodPost, path, body)
	if err != nil {
		return Message{}, err
	}

	var reply Message
	err = json.Unmarshal(body, &reply)
	return reply, err
}

func notUTF8(name string) bool { return !utf8.ValidString(name) }
