//go:build !linux

package backend

import (
	"net"
	"time"

	"sluice.internal/sluice.git/backend/revocable"
)

// lend returns the connection that sessions use.
func lend(tcp socket) net.Conn { return revocable.New(tcp) }

// takeBack makes all calls on the sessions' wrapper fail, and returns the TCP
// connection, which is still open.
func takeBack(tcp socket, lent net.Conn) (socket, error) {
	lent.(*revocable.Conn).Revoke()
	return tcp, nil
}

// lastData returns how long ago data was last read from the peer.
func lastData(_ socket, lent net.Conn) time.Duration { return lent.(*revocable.Conn).SinceRead() }

// acknowledged assumes that the peer has acknowledged the FIN, which keeps the slot reserved. If it
// has not, the system reports an error once it has stopped retransmitting.
func acknowledged(socket) bool { return true }
