package stores

import (
	"fmt"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func TestS3Addresses(t *testing.T) {
	t.Parallel()

	valid := map[string]s3Address{
		"s3://ledger":      {bucket: "ledger", prefix: "goferry"},
		"s3://ledger/":     {bucket: "ledger", prefix: "goferry"},
		"s3://a.b/shop/1/": {bucket: "a.b", prefix: "shop/1"},
		"s3://ledger?region=auto&endpoint=http://127.0.0.1:8333": {"ledger", "goferry", "auto", "http://127.0.0.1:8333"},
	}
	for address, want := range valid {
		assert.Equal(t, assert.Value(parseS3(address)), want)
	}

	invalid := []string{
		"s3://", "s3://key:secret@ledger", "s3://key:secret/1@ledger", "s3://localhost:8333/secret", "s3://ledger/a#secret",
		"s3://ledger?secret=1", "s3://ledger?region=a&region=secret", "s3://ledger?region=a;secret",
		"s3://ledger?endpoint=", "s3://ledger?endpoint=secret:8333", "s3://ledger?endpoint=http://key:secret@host",
	}
	for _, address := range invalid {
		_, err := parseS3(address)
		assert.ErrorContains(t, err, "S3 address")
		assert.NotContains(t, fmt.Sprint(err), "secret")
	}
}
