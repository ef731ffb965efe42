package capacity_test

import (
	"cmp"
	"testing"
	"time"
)

// These rates of commands use a part of 1,000 writes a second. A command and its delivery to a subscriber cost two
// writes and a read. A message or a routed command adds one of each.
const (
	load50, load70               = 222, 311
	sendingLoad50, sendingLoad70 = 143, 200
)

var faultScenes = []struct {
	name string
	scene
}{
	{"errors", scene{fault: receiverFails, lasts: time.Minute, rate: load50, processes: 3}},
	{"hang", scene{fault: subscriberHangs, lasts: time.Minute, rate: load50}},
	{"slow", scene{fault: subscriberSlows, lasts: time.Minute, rate: load70}},
	{"route", scene{fault: receiverFails, lasts: 40 * time.Second, rate: sendingLoad50, processes: 3, via: route}},
	{"message", scene{fault: receiverFails, lasts: 40 * time.Second, rate: sendingLoad50, processes: 3, via: message}},
	{"pause", scene{fault: storePauses, lasts: 5 * time.Second, rate: load70, processes: 3}},

	{"errors-70", scene{fault: receiverFails, lasts: 20 * time.Second, rate: load70, processes: 3}},
	{"errors-70-alone", scene{fault: receiverFails, lasts: 20 * time.Second, rate: load70}},
	{"hang-70", scene{fault: subscriberHangs, lasts: 20 * time.Second, rate: load70, processes: 3}},
	{"slow-store", scene{fault: storeSlows, lasts: 30 * time.Second, rate: load50, processes: 3}},

	{"small-errors", scene{fault: receiverFails, lasts: 45 * time.Second, capacity: 250, rate: load50 / 4, processes: 3, quick: true}},
}

func TestCommandsComeFirst_BesideABacklog(t *testing.T) {
	for _, c := range faultScenes {
		c.capacity = cmp.Or(c.capacity, 1000)
		c.handler = 5 * ms
		c.seconds = 360

		t.Run(c.name+"/Submit", c.checkRecovery)
		c.bulk = true
		t.Run(c.name+"/SubmitAll", c.checkRecovery)
	}
}

func (sc scene) checkRecovery(t *testing.T) {
	t.Parallel()

	res := sc.play(t)
	res.checkCommands(t)
	if res.caughtUp == 0 {
		t.Error("the backlog did not drain while the load went on")
	}

	// A call that hangs may reach its timeout, and a pause of the store looks like a crash of the owner.
	if sc.fault == subscriberHangs || sc.fault == storePauses {
		return
	}

	// A process watches for the retries of others only in the minute after commands were last late. If it first reads a
	// failed key later than that, it may join a retry that another process has just begun.
	var allowed int
	if sc.fault == receiverFails && sc.processes > 1 && res.caughtUp > time.Minute {
		allowed = res.sent / 200
	}
	if res.repeated > allowed {
		t.Errorf("%d entries were repeated, want at most %d", res.repeated, allowed)
	}
}

// A late letter costs so much more than a prompt one that this backlog may last until the load falls.
func TestCommandsComeFirst_CommandsSucceedWhileLettersStayBehind(t *testing.T) {
	for name, via := range map[string]carrier{"route": route, "message": message} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			sc := scene{fault: receiverFails, lasts: 20 * time.Second, capacity: 1000, rate: sendingLoad70, seconds: 90, via: via}
			sc.play(t).checkCommands(t)
		})
	}
}

func (res result) checkCommands(t *testing.T) {
	if 100*res.failed >= res.sent {
		t.Errorf("%d of %d commands failed, want under 1 %%", res.failed, res.sent)
	}
	if res.undelivered > 0 {
		t.Errorf("%d entries were never delivered", res.undelivered)
	}
}
