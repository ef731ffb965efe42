package servicesim

import "time"

// An episode adds the steps that come before a plot's outage, and returns a function that adds those after it.
type episode func(*script, cast) (end func())

var allEpisodes = []episode{paidOrder, refundedOrder, cancelledOrder, gift, busyWallet, mistakenDrop}

// cast has the keys of an episode.
type cast struct{ wallet, order address }

func castOf(wallet, order string) cast {
	return cast{address{"wallets", wallet}, address{"orders", order}}
}

var (
	// Random steps use the keys of the first two casts.
	casts = []cast{castOf("a", "x"), castOf("b", "y"), castOf("c", "u"), castOf("d", "v"), castOf("e", "w")}
	// lastCast is for the plot itself.
	lastCast = castOf("f", "z")
)

func (c cast) place(payAfter, undoAfter time.Duration) place {
	return place{Wallet: c.wallet.key, Address: "home", Cents: 1, PayAfter: payAfter, UndoAfter: undoAfter}
}

// longDelay returns a delay that ends early in a plot's outage, after its removals, or after the outage.
func (s *script) longDelay() time.Duration {
	return evenly(s.t, "delay", 30*time.Hour, 30*time.Hour, 40*time.Hour, 100*time.Minute)
}

// paidOrder finishes an order, and later deletes it or places it again.
func paidOrder(s *script, c cast) (end func()) {
	s.submit(c.wallet, topUp{3})
	s.submit(c.order, c.place(0, 0))
	s.submit(c.wallet, topUp{1})

	return func() {
		if evenly(s.t, "deletes", true, true, true, false) {
			s.erase(c.order)
		} else {
			s.submit(c.order, c.place(0, 0))
		}
	}
}

// refundedOrder finishes an order whose refund is due much later.
func refundedOrder(s *script, c cast) (end func()) {
	s.submit(c.wallet, topUp{evenly(s.t, "cents", 3, 1)})
	s.submit(c.order, c.place(0, s.longDelay()))

	return func() { s.submit(c.order, c.place(0, 0)) }
}

// cancelledOrder places an order that is paid by a timer, and mostly deletes it before that fires.
func cancelledOrder(s *script, c cast) (end func()) {
	s.submit(c.wallet, topUp{3})
	s.submit(c.order, c.place(s.longDelay(), 0))
	if evenly(s.t, "deletes", true, true, false) {
		s.erase(c.order)
	}

	return func() { s.submit(c.order, c.place(0, 0)) }
}

// mistakenDrop drops the routes of the orders while they are in use.
func mistakenDrop(s *script, c cast) (end func()) {
	s.submit(c.wallet, topUp{3})
	s.intervene(ferryctlDrops, c.order)
	s.submit(c.order, c.place(0, 0))

	return func() { s.intervene(ferryctlTrims, c.order) }
}

// gift leaves a wallet in the zero state, with a timer whose reply brings its money back.
func gift(s *script, c cast) (end func()) {
	s.submit(c.wallet, topUp{3})
	s.submit(c.wallet, giveAll{c.order.key, s.longDelay()})
	for range evenly(s.t, "rejections", 0, 1, 2) {
		s.submit(c.wallet, withdrawAll{})
	}

	return func() {}
}

// busyWallet lets one process write a wallet until it has cached the state. That process writes it again after a
// duplicate has spoilt the cached state, and after the other process has made it stale.
func busyWallet(s *script, c cast) (end func()) {
	mine := s.anyProcess()
	s.submitAt(mine, viaSubmit, c.wallet, topUp{1})
	s.submitAt(mine, viaSubmit, c.wallet, topUp{1})

	s.add(step{action: retry, process: mine})
	s.submitAt(mine, viaSubmit, c.wallet, topUp{1})

	s.submitAt(1-mine, viaSubmit, c.wallet, topUp{1})
	// Submit starts from the cached head, whereas SubmitAll reads first.
	s.submitAt(mine, evenly(s.t, "method", viaSubmitAll, viaSubmitAll, viaSubmitAll, viaSubmit), c.wallet, topUp{1})

	return func() { s.submit(c.wallet, transfer{To: "a", Cents: 3}) }
}
