package projected_test

import (
	"context"
	"errors"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var errStandbyDown = errors.New("the standby is down")

// replicatedMarker is a store whose only record is a pending marker, and whose reads are durable once a standby has them.
type replicatedMarker struct {
	pending                bool
	standbyErr, projectErr error
	waits                  int
}

func (m *replicatedMarker) read(ctx context.Context, _ string) (record, error) {
	callctx.ConfirmLater(ctx, func(context.Context) error {
		m.waits++
		return m.standbyErr
	})
	return record{behind: m.pending}, nil
}

func (m *replicatedMarker) commit(_ context.Context, _ string, _, next record) (record, error) {
	m.pending = next.behind
	return next, nil
}

// project clears the marker even if it fails.
func (m *replicatedMarker) project(context.Context, string, record) error {
	m.pending = false
	return m.projectErr
}

func (m *replicatedMarker) pipeline() projected.Provided[*backends.Error, string, string, string, string] {
	commit := fold.New[*backends.Error](ident, (*replicatedMarker).read, touch, (*replicatedMarker).commit, schedule.Recurs(1))
	return projected.WholeRecord(commit, record.pending, (*replicatedMarker).project).Provide(m)
}

func TestDurableAnswers_ResumeProjectsOnlyAConfirmedRecord(t *testing.T) {
	t.Parallel()
	store := &replicatedMarker{pending: true, standbyErr: errStandbyDown}
	assert.ErrorIs(t, assert.Err(store.pipeline().Resume(t.Context(), "k")), errStandbyDown)
	assert.Equal(t, store.pending, true)

	store.standbyErr = nil
	assert.Value(store.pipeline().Resume(t.Context(), "k"))
	assert.Equal(t, store.pending, false)
}

func TestOwnCommitsAndProjectedRecordsNeedNoConfirmation(t *testing.T) {
	t.Parallel()
	store := new(replicatedMarker)
	assert.Value(store.pipeline().Call(t.Context(), "k", []string{"a"}))
	assert.Value(store.pipeline().Resume(t.Context(), "k"))
	assert.Equal(t, store.waits, 0)
}

// The retry finds that the projection has been written, but only the primary has that write.
func TestDurableAnswers_AnUnconfirmedProjectionIsNotReported(t *testing.T) {
	t.Parallel()
	store := &replicatedMarker{standbyErr: errStandbyDown, projectErr: &backends.Error{Class: backends.ErrUnknown}}

	outcome := assert.Value(store.pipeline().Call(t.Context(), "k", []string{"a"}))[0]
	assert.Equal(t, outcome.Status, projected.Committed)
	assert.ErrorIs(t, outcome.Err, errStandbyDown)
}

// The standby's error is not of the pipeline's type E.
func TestAFailedConfirmationIsRetried(t *testing.T) {
	t.Parallel()
	store := &replicatedMarker{pending: true, standbyErr: errStandbyDown}
	assert.ErrorIs(t, assert.Err(store.pipeline().Resume(t.Context(), "k")), errStandbyDown)
	assert.Equal(t, store.waits, 2)
}
