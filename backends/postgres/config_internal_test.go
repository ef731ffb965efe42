package postgres

import (
	"testing"
	"time"
)

func TestDefaults(t *testing.T) {
	t.Parallel()
	custom := Config{Schema: "s", Durability: Relaxed, Writers: 1, MaxGroup: 3, MaxViewConns: 4, ViewTimeout: 8, LockTimeout: 5, IdleTxTimeout: 6, Timeout: 7, LegacyKind: "k"}
	for _, tt := range []struct{ config, want Config }{
		{Config{}, Config{Schema: "goferry", Durability: Full, Writers: 2, MaxGroup: 128, ViewTimeout: time.Second, LockTimeout: time.Second, IdleTxTimeout: 10 * time.Second, Timeout: 20 * time.Second, LegacyKind: "default"}},
		{custom, custom},
	} {
		if got, err := tt.config.withDefaults(); got != tt.want || err != nil {
			t.Errorf("%+v: got %+v, %v, want %+v", tt.config, got, err, tt.want)
		}
	}
}
