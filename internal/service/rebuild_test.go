package service

import (
	"strconv"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

func TestRebuildsAreBoundedInBytes(t *testing.T) {
	t.Parallel()
	var r rebuilds
	save := func(key string, bytes int) {
		_, release, err := r.acquire(t.Context(), key)
		assert.Must(t, err)
		release(progress{Snapshot: envelope.Snapshot{State: envelope.JSON(strings.Repeat("x", bytes))}})
	}
	for key := range 100 {
		save(strconv.Itoa(key), 1)
		save(strconv.Itoa(key), 1<<20)
	}
	assert.Equal(t, len(r.keys), 31)

	save("huge", 2*maxRebuildBytes) // Its rebuild could not end without its progress.
	assert.Equal(t, len(r.keys) == 1 && r.keys["huge"] != nil, true)
	r.forget("huge")
	assert.Equal(t, r.bytes, 0)
}
