package sqlite

import (
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/share"
	"github.com/goferry/goferry/internal/testenv/reused"
)

func TestBackoffsKeepCopiesOfKeys(t *testing.T) {
	t.Parallel()
	b := newBackoffs(time.Second)
	var request reused.Request

	b.timedOut(attempt{key: share.Key{Key: request.String("ann")}, long: true, limit: time.Minute}, time.Minute, true)
	request.End()

	b.requestRetry(share.Key{Key: request.String("ann")})
	request.End()

	assert.Equal(t, b.keys[share.Key{Key: "ann"}].requested, true)
}
