package ctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// examiningCommands may run on a damaged store. copy is not among them, because its target would hide the damage.
var examiningCommands = []string{"status", "pending", "parked", "inspect", "show", "timers", "keys", "verify"}

// examine runs a command on a damaged store if it only reads. Its error always names the damage.
func (s *session) examine(ctx context.Context, do func(context.Context, *session) error) error {
	if !slices.Contains(examiningCommands, s.Command.Name) {
		return s.Damage
	}

	warning := fmt.Sprint("the store is damaged, so this report may be wrong: ", s.Damage)

	if err := do(ctx, s); err != nil {
		return errors.Join(err, errors.New(warning))
	}

	return foundf("%s", warning)
}
