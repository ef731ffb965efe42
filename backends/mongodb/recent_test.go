package mongodb_test

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
)

// This tests package fold, whose module does not require the driver.
func TestBSONKeepsARecent(t *testing.T) {
	t.Parallel()
	type article struct {
		Seconds int
		Recent  fold.Recent[string, int]
	}
	storeAndRead := func(document any) (got article, err error) {
		stored, err := bson.Marshal(document)
		if err == nil {
			err = bson.Unmarshal(stored, &got)
		}
		return got, err
	}

	empty := article{Seconds: 5}
	filled := article{5, empty.Recent.Add("a\x00$.", 2, 10).Add("b", 5, 10)}
	assert.DeepEqual(t, assert.Value(storeAndRead(empty)), empty)
	assert.DeepEqual(t, assert.Value(storeAndRead(filled)), filled)

	ofRelease022 := bson.M{"seconds": 5, "recent": bson.M{}}
	assert.DeepEqual(t, assert.Value(storeAndRead(ofRelease022)), empty)

	for _, contents := range []bson.M{{}, {"json": 1}, {"text": "some other string"}} {
		_, err := storeAndRead(bson.M{"recent": bson.M{"contents": contents}})
		assert.ErrorContains(t, err, "the BSON is not")
	}
	assert.ErrorContains(t, assert.Err(storeAndRead(article{Recent: empty.Recent.Add("\xff", 1, 10)})), "JSON would change an ID")
}
