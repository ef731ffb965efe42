package ferrysim

import (
	"errors"
	"flag"
	"fmt"
	"slices"
)

// worldFlags describe a world, and the limits of its histories.
var worldFlags = []string{"world", "marker", "faults", "crashes", "cancels", "preemptions", "retries", "html"}

// checkFlags refuses the arguments that would have no effect.
func (o options) checkFlags(flags *flag.FlagSet) (err error) {
	if flags.NArg() > 0 {
		return fmt.Errorf("arguments without a flag: %q", flags.Args())
	}

	task, used := o.task()
	flags.Visit(func(f *flag.Flag) {
		if !slices.Contains(used, f.Name) {
			err = fmt.Errorf("-%s %s has no effect %s", f.Name, f.Value, task)
		}
	})
	if err != nil {
		return err
	}

	if min(o.limits.Faults, o.limits.Crashes, o.limits.Cancels, o.retries) < 0 || o.limits.Preemptions < -1 {
		return errors.New("no limit may be negative, except for -preemptions -1")
	}
	return nil
}

// task describes what the flags ask for, and returns the flags that it uses.
func (o options) task() (description string, used []string) {
	switch {
	case o.list:
		return "with -list", []string{"list"}
	case o.story != "":
		return "with -story", []string{"story", "html"}
	case o.off != "":
		return "with -off", []string{"off", "html"}
	case o.replay != "":
		// The command that replays a found history is that of the search, followed by -replay.
		return "with -replay", slices.Concat(worldFlags, []string{"replay", "random", "seed"})
	case o.random > 0:
		return "with -random", slices.Concat(worldFlags, []string{"random", "seed"})
	}
	return "when every history is tried", worldFlags
}
