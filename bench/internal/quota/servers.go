package quota

import (
	"cmp"
	"time"
)

// server names a way in which a store enforces its quota. The zero value means [bucketServer].
type server string

const (
	bucketServer        server = "A token bucket"
	fixedWindowServer   server = "Fixed windows of a second"
	slidingWindowServer server = "A sliding window of a second"
	perRowServer        server = "A bucket and a request per row"
	distantServer       server = "A bucket at 200 ms"
	retryAfterServer    server = "A bucket with Retry-After: 1"
	windowAfterServer   server = "Windows with Retry-After: 1"
	tenSecondServer     server = "Windows of 10 s"
	minuteServer        server = "Windows of a minute"
	countingServer      server = "Refusals count"
	banningServer       server = "Refusals extend a ban"
	noBurstServer       server = "A bucket without a burst"
	connectionsServer   server = "Three connections"
	threeSlotsServer    server = "The same with three slots"
)

// serverModel describes a server that allows requestsPerSecond. Each round needs its own, because gates have state.
type serverModel struct {
	gate    gate
	latency time.Duration // The mean of a round trip, if it is not that of the round.
	work    time.Duration // The mean time that a served request takes besides.
	slots   int           // If it is not zero, the processes share this MaxInFlight.

	rowRequests rowRequests
}

func (s server) model() serverModel {
	const (
		n              = requestsPerSecond
		maxConnections = 3
		connectionWork = maxConnections * time.Second / n
	)

	switch cmp.Or(s, bucketServer) {
	case bucketServer:
		return serverModel{gate: tokenBucket(n, n)}
	case fixedWindowServer:
		return serverModel{gate: fixedWindows(n, time.Second)}
	case slidingWindowServer:
		return serverModel{gate: slidingWindow(n)}
	case perRowServer:
		return serverModel{gate: tokenBucket(n, n), rowRequests: perRow}
	case distantServer:
		return serverModel{gate: tokenBucket(n, n), latency: 200 * time.Millisecond}
	case retryAfterServer:
		return serverModel{gate: tokenBucket(n, n).withRetryAfter(time.Second)}
	case windowAfterServer:
		return serverModel{gate: fixedWindows(n, time.Second).withRetryAfter(time.Second)}
	case tenSecondServer:
		return serverModel{gate: fixedWindows(10*n, 10*time.Second)}
	case minuteServer:
		return serverModel{gate: fixedWindows(60*n, time.Minute)}
	case countingServer:
		return serverModel{gate: countingRefusals(n)}
	case banningServer:
		return serverModel{gate: fixedWindows(n, time.Second).withBan(10 * time.Second)}
	case noBurstServer:
		return serverModel{gate: tokenBucket(n, 1)}
	case connectionsServer:
		return serverModel{gate: connections(maxConnections), work: connectionWork}
	case threeSlotsServer:
		return serverModel{gate: connections(maxConnections), work: connectionWork, slots: maxConnections}
	}
	panic("quota: no server is named " + s)
}
