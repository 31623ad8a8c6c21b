package backend

import (
	"context"
	"net"
	"syscall"
	"time"

	"sluice.internal/sluice.git/backend/census"
)

// dialer opens TCP connections like net.Dialer, but never loses track of one.
// If a connection is established just as its context ends, net.Dialer closes
// it and reports only the context's error, while the server may still count
// it.
type dialer struct {
	net.Dialer
	target Target
	entry  *census.Entry // may be nil
	// multiSubnetTimeout, if set, replaces Timeout for a name with several addresses.
	multiSubnetTimeout time.Duration
	// closeUnwanted closes an unwanted connection. It returns when the server has
	// closed it too, or when Target.Unanswered has taken over the wait for that.
	closeUnwanted func(socket)
}

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if d.target.DialContext != nil {
		return d.target.DialContext(ctx, network, address)
	}
	var made connectingSocket
	defer made.forget()
	own := d.Dialer
	own.Control = func(network, address string, c syscall.RawConn) error {
		if err := made.begin(c); err != nil || d.Control == nil {
			return err
		}
		return d.Control(network, address, c)
	}
	c, err := own.DialContext(ctx, network, address)
	if err != nil {
		if left := made.giveUp(); left != nil {
			d.closeUnwanted(left)
		}
		return nil, err
	}
	return c, nil
}
