package proxy

import (
	"context"
	"net"
	"sync/atomic"
)

// Meter is a dialer that counts the bytes which its connections receive. The zero value is ready to use.
type Meter struct {
	received atomic.Int64
}

// DialContext connects as [net.Dialer] does.
func (m *Meter) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return meteredConn{conn, m}, nil
}

// Received returns the bytes so far.
func (m *Meter) Received() int64 { return m.received.Load() }

type meteredConn struct {
	net.Conn
	meter *Meter
}

func (c meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.meter.received.Add(int64(n))
	return n, err
}
