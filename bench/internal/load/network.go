package load

import (
	"context"
	"net"
	"sync/atomic"
	"time"
)

// Network makes connections that count and delay their round trips.
type Network struct {
	Delay time.Duration
	Trips atomic.Int64
	Bytes atomic.Int64 // in both directions
}

// DialContext returns such a connection.
func (n *Network) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &meteredConn{Conn: conn, network: n}, nil
}

type meteredConn struct {
	net.Conn
	network *Network
	sending atomic.Bool
}

func (m *meteredConn) Write(b []byte) (int, error) {
	if !m.sending.Swap(true) {
		m.network.Trips.Add(1)
		time.Sleep(m.network.Delay)
	}
	m.network.Bytes.Add(int64(len(b)))
	return m.Conn.Write(b)
}

func (m *meteredConn) Read(b []byte) (int, error) {
	defer m.sending.Store(false)
	n, err := m.Conn.Read(b)
	m.network.Bytes.Add(int64(n))
	return n, err
}
