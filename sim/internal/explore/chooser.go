package explore

// Chooser decides what happens next in a world.
//
// A Chooser may panic, as rapid does to abandon a history: the world is unwound on the way.
type Chooser interface {
	// Choose returns which of the n options of w is taken. [World.Option] describes them.
	Choose(n int, w World) int
}

// Func is a Chooser that looks only at the number of options, and is called only where there is a
// choice.
type Func func(n int) int

// Choose calls f with the number of options, unless there is only one.
func (f Func) Choose(n int, _ World) int {
	if n == 1 {
		return 0
	}
	return f(n)
}

// Replay returns a Chooser that follows a schedule, see [Play], and then always takes the first
// option. It panics if the world does not offer what the schedule chose, because the scenario, the
// library or the order of options has changed.
func Replay(schedule []int) Chooser {
	return Func(func(n int) int {
		if len(schedule) == 0 {
			return 0
		}
		choice := schedule[0]
		if schedule = schedule[1:]; choice >= n {
			nondeterministic("the schedule chose option %d of %d", choice, n)
		}
		return choice
	})
}

// Script is a Chooser that takes the options with the given descriptions, see [World.Option], one
// after the other, and then always the first. While the next one is not on offer the first option
// is taken, so a script names only what matters. What is left of it in the end was never on offer.
type Script []string

// Choose takes the next step of the script if it is on offer.
func (s *Script) Choose(n int, w World) int {
	for i := range n {
		if len(*s) > 0 && w.Option(i) == (*s)[0] {
			*s = (*s)[1:]
			return i
		}
	}
	return 0
}
