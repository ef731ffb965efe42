package script

import (
	"context"
	"strings"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/cmd/ferryctl/internal/stores"
)

// oddKeys are valid in every store, and hard to pass as arguments. The first is the printed form of the second.
var oddKeys = []string{`"ann"`, "ann", `CORP\ann`, "line\nbreak", "-all", "", "z" + strings.Repeat("0123456789", 7)}

// seedOddKeys gives each of oddKeys a log in the kind "odd", on which the view "v" is pending.
func seedOddKeys(ctx context.Context, s *stores.Store) error {
	logs := s.Kind("odd").(durable.LogCopier)
	if err := logs.Register(ctx, "v"); err != nil {
		return err
	}

	for i, key := range oddKeys {
		if _, _, err := logs.CommitLog(ctx, key, 0, []byte(Secret), entries(0, int64(i+1))); err != nil {
			return err
		}
	}

	return nil
}
