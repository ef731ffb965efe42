package logkey_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/logkey"
)

type (
	account string
	secret  string
	pair    struct{ Tenant, Name string }
)

func (secret) LogValue() slog.Value { return slog.StringValue("hidden") }

func TestOnlyVeryLongKeysAreCut(t *testing.T) {
	t.Parallel()
	longest, tooLong := strings.Repeat("x", 4096), strings.Repeat("x", 4097)

	tests := []struct {
		key  any
		want string
	}{
		{7, `"key":7}`},
		{pair{"a", "b"}, `"key":{"Tenant":"a","Name":"b"}}`},
		{longest, `"key":"` + longest + `"}`},
		{secret(tooLong), `"key":"hidden"}`},
		{tooLong, `... (4033 bytes more)"}`},
		{account(tooLong), `... (4033 bytes more)"}`},
		{pair{"a", tooLong}, `... (4037 bytes more)"}`},
	}
	for _, test := range tests {
		var out strings.Builder
		slog.New(slog.NewJSONHandler(&out, nil)).Info("", logkey.Attr(test.key))
		assert.Contains(t, out.String(), test.want)
	}
}
