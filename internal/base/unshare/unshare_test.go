package unshare_test

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/unshare"
	"github.com/goferry/goferry/internal/testenv/reused"
)

type account string

func TestCopiesOutliveTheRequest(t *testing.T) {
	t.Parallel()
	var request reused.Request

	plain := unshare.Copy(request.String("ann"))
	named := unshare.Copy(account(request.String("bob")))
	key, id := unshare.Pair(request.String("cat"), request.String("1"))
	all := []account{account(request.String("dan")), "", account(request.String("eve"))}
	unshare.All(all)
	request.End()

	assert.EqualSlices(t, []string{plain, string(named), key, id}, []string{"ann", "bob", "cat", "1"})
	assert.EqualSlices(t, all, []account{"dan", "", "eve"})
}

func TestFieldsOutliveTheRequest(t *testing.T) {
	t.Parallel()
	type embedded struct{ Note string }
	type transfer struct {
		embedded
		To    [2]account
		Cents int
	}
	var request reused.Request

	copied := unshare.Fields(transfer{embedded{request.String("rent")}, [2]account{"", account(request.String("bob"))}, 5})
	text := unshare.Fields(request.String("ann"))
	request.End()

	assert.Equal[any](t, copied, transfer{embedded{"rent"}, [2]account{"", "bob"}, 5})
	assert.Equal(t, text, "ann")
	assert.Equal(t, unshare.Fields(nil), nil)
}

// It counts the allocations of the whole process, so it is not parallel.
func TestAllocations(t *testing.T) {
	type pair struct{ tenant, name string }
	numbers := []int{1000, 2000}
	pairs := []pair{{"acme", "ann"}}
	accounts := []account{"ann", "bob", "cat"}
	var key, id string

	tests := map[string]struct {
		call func()
		want float64
	}{
		"number":  {func() { numbers[0] = unshare.Copy(numbers[1]) }, 0},
		"struct":  {func() { pairs[0] = unshare.Copy(pairs[0]) }, 0},
		"numbers": {func() { unshare.All(numbers) }, 0},
		"string":  {func() { accounts[0] = unshare.Copy(accounts[1]) }, 1},
		"strings": {func() { unshare.All(accounts) }, 1},
		"pair":    {func() { key, id = unshare.Pair("ann", "1") }, 1},
	}
	for name, test := range tests {
		if got := testing.AllocsPerRun(100, test.call); got != test.want {
			t.Errorf("%s: got %v allocations, want %v", name, got, test.want)
		}
	}
	assert.Equal(t, key+id, "ann1")
}
