package route

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func TestTheDirectoryReleasesADatabaseWithItsLastService(t *testing.T) {
	t.Parallel()
	db := new(int)
	held := func() bool {
		directory.RLock()
		defer directory.RUnlock()
		_, ok := directory.byDB[db]
		return ok
	}
	leaveFirst, leaveSecond := (&Router{DB: db}).join(), (&Router{DB: db}).join()

	leaveFirst()
	assert.Equal(t, held(), true)
	leaveSecond()
	assert.Equal(t, held(), false)
}
