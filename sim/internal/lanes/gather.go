package lanes

import "time"

// This file is the model of ferry.Config.GatherBelow. Its godoc leaves open how often callers must have come back, and
// gives only the longest wait. So the model does not predict the wait, but bounds it from both sides:
//
//   - A lane may wait if some input has come back after several calls, one of them recent. It may then wait for an
//     eighth of its last call. A longer wait breaks Prompt.
//   - A lane must wait if all callers have come back after each of its last several calls, and the key has not been
//     idle since. It must then wait for an eighth of the shorter of its last two calls. A shorter wait breaks Lingers.
//
// Both waits end when as many inputs have arrived as the call has answered, and by all that cuts a linger short.

const (
	// waitShare is the denominator of the fraction of a call's duration for which a lane may wait.
	waitShare = 8

	// shortestCall is the duration of the shortest call after which a lane may wait.
	shortestCall = 2 * time.Millisecond

	// several is after how many calls the callers "keep coming back", and after how many they no longer do.
	several = 3
)

// gather is what the laws know about the callers of a lane's calls.
type gather struct {
	took     time.Duration // the duration of the last call; 0 if no wait may follow it, or the key has been idle since
	answered int           // the callers that it has answered; 0 if no wait may follow it

	shortEnd time.Time // the end of the shortest wait after that call
	longEnd  time.Time // the end of the longest
	punctual int       // the inputs that have arrived before shortEnd
	arrived  int       // the inputs that have arrived until longEnd
	wasCut   bool      // something that cuts a linger short has happened since that call

	streak    int // the latest calls in a row after which all callers were punctual
	comebacks int // the calls after which any input has arrived
	absences  int // the latest calls in a row after which none has

	stage gatherStage // at the last rest; only for the coverage
}

// gatherStage is how a lane is known to wait for its callers.
type gatherStage uint8

const (
	notWaiting gatherStage = iota // It need not wait.
	vacant                        // It must wait, and has no input.
	lingering                     // It must wait, and its inputs linger.
	gathering                     // It must wait, and nothing else holds its inputs back.
)

// noteArrival counts the input of c, even if it is going to be refused.
func (l *lane) noteArrival(c *caller) {
	g, w := &l.gather, l.p.w
	if c.since.Before(g.shortEnd) {
		g.punctual++
	}
	if !c.since.After(g.longEnd) {
		g.arrived++
	}

	// Only a heavy input can find no room while no bound is reached.
	if g.stage == vacant && c.Weight > w.s.Config.MaxQueuedWeight-l.p.queuedWeight() {
		w.coverage["no room for an input of a vacant lane"]++
	}
}

// judgeCallers records whether the callers of the last call have come back.
func (g *gather) judgeCallers() {
	if g.answered > 0 && g.punctual >= g.answered {
		g.streak++
	} else {
		g.streak = 0
	}

	if g.answered > 0 && g.arrived > 0 {
		g.comebacks++
		g.absences = 0
	} else {
		g.absences++
	}
}

// mayWait reports whether the lane is allowed to wait at the given time, unless something cuts a linger short.
func (g *gather) mayWait(now time.Time) bool {
	return g.keepComingBack() && g.arrived < g.answered && now.Before(g.longEnd)
}

// keepComingBack reports whether the callers have come back often enough to allow a wait.
func (g *gather) keepComingBack() bool { return g.comebacks >= several && g.absences < several }

// mustWait reports whether the lane has to wait at the given time.
func (g *gather) mustWait(now time.Time) bool {
	return g.streak >= several && !g.wasCut && g.arrived < g.answered && now.Before(g.shortEnd)
}

// forget releases the lane from its duty to wait, because a ferry need not remember anything about an idle key.
func (g *gather) forget() {
	g.took = 0
	g.shortEnd = time.Time{}
	g.punctual = 0
	g.streak = 0
}

// expectCallers begins the wait after t, which has returned.
func (l *lane) expectCallers(t *trip) {
	g, seen := &l.gather, l.p.w.coverage
	g.judgeCallers()

	tookBefore := g.took
	*g = gather{streak: g.streak, comebacks: g.comebacks, absences: g.absences}

	if reason := t.forbidsWait(); reason != "" {
		if g.streak >= several && len(l.queue) > 0 {
			seen["no gathering after "+reason]++
		}
		return
	}

	g.took = t.end.Sub(t.start)
	g.shortEnd = t.end.Add(min(g.took, tookBefore) / waitShare)
	g.longEnd = t.end.Add(g.took / waitShare)
	for _, c := range t.inputs {
		if !c.cancelled {
			g.answered++
		}
	}

	if g.streak >= several && g.answered < len(t.inputs) {
		seen["no gathering for a caller who has left"]++
	}
	if g.comebacks >= several && g.absences == several && len(l.queue) > 0 {
		seen["no gathering for callers who stay away"]++
	}
}

// forbidsWait returns why no wait may follow t, which has returned, or nothing if one may.
func (t *trip) forbidsWait() string {
	cfg := t.p.w.s.Config
	took := t.end.Sub(t.start)

	switch {
	case t.err != nil || t.defect != NoFault:
		return "a failed call"
	case took < shortestCall:
		return "a short call"
	case took >= cfg.GatherBelow:
		return "a call of GatherBelow"
	case cfg.BatchTimeout > 0 && took >= cfg.BatchTimeout/4:
		return "a call of a quarter of BatchTimeout"
	}
	return ""
}

// noteGather takes in what the last step means for the wait of l, which has no call out.
func (l *lane) noteGather() {
	g, now := &l.gather, time.Now()
	cut := l.cutShort()
	g.wasCut = g.wasCut || cut != ""

	before := g.stage
	switch {
	case !g.mustWait(now):
		g.stage = notWaiting
	case len(l.queue) == 0:
		g.stage = vacant
	case !l.lingered:
		g.stage = lingering
	default:
		g.stage = gathering
	}

	if g.stage != before {
		l.p.w.coverage[g.describeChange(before, cut)]++
	}
	if g.stage == notWaiting && len(l.queue) == 0 {
		g.forget()
	}
}

var gatherStageNames = map[gatherStage]string{vacant: "vacancy", lingering: "gathering beside a linger", gathering: "gathering"}

// describeChange names the situation in which the lane has left the stage before. cut is what cuts a linger short now.
func (g *gather) describeChange(before gatherStage, cut string) string {
	from, to := gatherStageNames[before], gatherStageNames[g.stage]

	switch {
	case before == notWaiting:
		return to + " after a call"
	case g.stage != notWaiting:
		return to + " after " + from
	case g.arrived >= g.answered:
		return from + " ended by the callers"
	case cut != "":
		return from + " ended by " + cut
	}
	return from + " ended by time"
}

// checkGathered checks the instant at which t begins. A wait may end while time passes, so the checks at rest would not
// see that it was too short or too long.
func (w *world) checkGathered(l *lane, t *trip) {
	g, cfg := &l.gather, w.s.Config
	if g.mustWait(t.start) {
		w.broke(Lingers, "%s: a call of %s while it should gather: %d of %d callers are back, and %v of the wait are left",
			l.p.name, l.key, g.arrived, g.answered, g.shortEnd.Sub(t.start))
	}

	hasSlot := cfg.MaxInFlight >= len(l.p.lanes)
	stillLingered := !t.start.After(l.since.Add(cfg.Linger))
	if g.answered > 0 && hasSlot && !stillLingered && t.start.After(g.longEnd) {
		w.broke(Prompt, "%s: a call of %s begins %v after the end of the longest wait for its callers",
			l.p.name, l.key, t.start.Sub(g.longEnd))
	}
}
