package ctl

import (
	"time"

	"github.com/urfave/cli/v3"
)

// checkFlags refuses the values that a command would ignore: all but the last of a flag that is not repeatable, and
// negative amounts.
func checkFlags(cmd *cli.Command) error {
	for _, flag := range cmd.Flags {
		name := flag.Names()[0]

		_, repeatable := flag.(*cli.StringSliceFlag)
		if !repeatable && cmd.Count(name) > 1 {
			return usagef("-%s is given more than once", name)
		}

		if isNegative(flag.Get()) {
			return usagef("-%s is negative", name)
		}
	}
	return nil
}

func isNegative(value any) bool {
	switch value := value.(type) {
	case int:
		return value < 0
	case time.Duration:
		return value < 0
	}
	return false
}
