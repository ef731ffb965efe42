package proxy

import (
	"errors"
	"net"
)

// Refuse resets all connections and stops listening until reopen is called, as a server does while it restarts. A client's
// dial then fails, whereas with [Proxy.Down] it succeeds. Do not call Close before reopen.
func (p *Proxy) Refuse() (reopen func() error) {
	p.Down(true)
	p.listener.Close() // The error does not matter, because reopen fails if the listener is still open.

	return func() error {
		listener, err := net.Listen("tcp", p.addr.String())
		if err != nil {
			return err
		}

		p.Down(false)
		p.listen(listener)
		return nil
	}
}

// reservePort connects to a new listener. While that connection is open, the system gives the port to nobody who asks for a
// free one, so a client does not reach a stranger during [Proxy.Refuse].
func reservePort(listener net.Listener) (*link, error) {
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return nil, err
	}

	server, err := listener.Accept()
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	return &link{client: client, server: server}, nil
}
