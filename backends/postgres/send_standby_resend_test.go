package postgres_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

var errReset = errors.New("connection reset")

// hookedTable only passes requests on, as a wrapper for metrics does. Its hook may fail one in place of a primary that is lost.
type hookedTable struct {
	*outbox.Store[numberedRow]
	before func(request string) error
}

func (h hookedTable) Get(ctx context.Context, key string) (body []byte, token string, err error) {
	if err := h.before("get"); err != nil {
		return nil, "", err
	}
	return h.Store.Get(ctx, key)
}

func (h hookedTable) Find(ctx context.Context, key string, ids []string) (map[string]numberedRow, error) {
	if err := h.before("find"); err != nil {
		return nil, err
	}
	return h.Store.Find(ctx, key, ids)
}

func (h hookedTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	if err := h.before("swap"); err != nil {
		return "", err
	}
	return h.Store.Swap(ctx, key, token, body, pending)
}

// A call reads a rival's commit of its input x, which only the primary has. One of its later requests meets the failover.
func TestDurableAnswers_AWrappedStoreKeepsNoReadAcrossAFailover(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), newSynchronousCluster(t)

	tests := map[string]struct {
		old         []string // The key has these inputs before.
		rivalBefore string   // The rival commits ahead of this request.
		meets       string
		err         error
	}{
		"a resent commit on a new key":  {rivalBefore: "find", meets: "swap", err: errReset},
		"a resent commit on an old key": {old: []string{"old"}, rivalBefore: "find", meets: "swap", err: errReset},
		"a resumed read":                {rivalBefore: "get", meets: "find", err: errReset},
		"a slow commit on a new key":    {rivalBefore: "find", meets: "swap"},
		"a slow commit on an old key":   {old: []string{"old"}, rivalBefore: "find", meets: "swap"},
		"a slow read":                   {rivalBefore: "get", meets: "find"},
	}

	write := outbox.New(identity[string], numberRow, outbox.Config{Retry: throughAFailover})
	inOneWrite := outbox.New(identity[string], numberRow, outbox.Config{})
	store := outbox.OnEngine[numberedRow](c.process("application_name", "wrapped").Kind("test"))
	rival := inOneWrite.Provide(outbox.OnEngine[numberedRow](c.interrupted().Kind("test")))

	for key, tt := range tests {
		assert.Value(inOneWrite.Provide(store).Call(ctx, key, tt.old))
	}
	c.standby.Quit()

	var calls sync.WaitGroup
	arrived, failedOver := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(failedOver) })
	defer calls.Wait()
	defer release()

	for key, tt := range tests {
		table := hookedTable{store, func(request string) error {
			switch request {
			case tt.rivalBefore:
				tt.rivalBefore = ""
				assert.Value(rival.Call(ctx, key, []string{"x"}))
			case tt.meets:
				tt.meets = ""
				arrived <- struct{}{}
				<-failedOver
				return tt.err
			}
			return nil
		}}

		calls.Go(func() {
			outcomes := assert.Value(write.Provide(table).Call(ctx, key, []string{"x", "next"}))
			stored := assert.Value(write.Fold.Read(store, ctx, key)).State

			want := len(tt.old) + 2
			if x, next := numberInRow(outcomes[0]), numberInRow(outcomes[1]); x != want-1 || next != want || stored != want {
				t.Errorf("%s: got the numbers %d and %d, and %d stored inputs, want %d", key, x, next, stored, want)
			}
		})
		<-arrived
	}

	c.failOver()
}

// The record that the call has read says that x is stored. It needs no write, and only its failed Find is left to do.
func TestDurableAnswers_AWrappedStoreAnswersFromNoReadBeforeAFailover(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), newSynchronousCluster(t)

	write := outbox.New(identity[string], numberRow, outbox.Config{Retry: throughAFailover})
	store := outbox.OnEngine[numberedRow](c.process("application_name", "wrapped").Kind("test"))
	rival := write.Fold.Provide(outbox.OnEngine[numberedRow](outboxtest.InTwoWrites(c.interrupted().Kind("test"))))

	assert.Value(write.Provide(store).Call(ctx, "k", []string{"old"}))
	c.standby.Quit()
	assert.Value(rival.Call(ctx, "k", []string{"x"}))

	failedOver := false
	table := hookedTable{store, func(request string) error {
		if request != "find" || failedOver {
			return nil
		}
		failedOver = true
		c.failOver()
		return errReset
	}}

	assert.Value(write.Provide(table).Call(ctx, "k", []string{"old", "x"}))
	assert.Equal(t, assert.Value(write.Fold.Read(store, ctx, "k")).State, 2)
}
