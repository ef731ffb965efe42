package copying_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
)

// recommitting is a target whose PutView changes the fence, as that of PostgreSQL does. It commits the record again for that.
type recommitting struct {
	kind
	rivalBody []byte // If set, the first PutView commits this body, as if another writer had followed it.

	refusedBodies []string
}

func (r *recommitting) PutView(ctx context.Context, key string, fence backends.Fence, view []byte) error {
	if err := r.kind.PutView(ctx, key, fence, view); err != nil {
		return err
	}

	record := assert.Value(r.Read(ctx, key))
	if r.rivalBody != nil {
		record.Body = r.rivalBody
		r.rivalBody = nil
	}
	return assert.Err(r.Commit(ctx, key, record.Fence, durable.StoredRecord{Behind: true, Body: record.Body}))
}

func (r *recommitting) Refuse(ctx context.Context, key string, fence backends.Fence, refusal string, parked bool) error {
	r.refusedBodies = append(r.refusedBodies, string(assert.Value(r.Read(ctx, key)).Body))
	return r.kind.Refuse(ctx, key, fence, refusal, parked)
}

func TestFaithfulCopies_ARefusalFollowsAViewThatChangesTheFence(t *testing.T) {
	t.Parallel()
	source := newKind(t)
	write(t, source, "k", 2, 1)
	record := assert.Value(source.Read(t.Context(), "k"))
	assert.Must(t, source.Refuse(t.Context(), "k", record.Fence, "no", false))

	for _, rivalBody := range [][]byte{nil, []byte("rival")} {
		to := &recommitting{kind: newKind(t), rivalBody: rivalBody}

		differs, err := run(t, source, to, 10)
		assert.Must(t, err)
		assert.Equal(t, len(differs), 0)
		assert.Equal(t, held(t, to), held(t, source))
		assert.EqualSlices(t, to.refusedBodies, []string{"2"})
	}
}
