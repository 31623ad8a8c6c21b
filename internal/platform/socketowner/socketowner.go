// Package socketowner finds the account at the other end of a TCP connection within one machine.
package socketowner

import (
	"net/netip"
	"os"
)

// IsAdministrator reports whether the socket at the address peer, which is connected to local, belongs to root or to
// this process's account. It is false for a socket that has been closed, and wherever Supported is false.
func IsAdministrator(peer, local netip.AddrPort) bool {
	uid, ok := lookUp(unmap(peer), unmap(local))
	return ok && (uid == 0 || int64(uid) == int64(os.Geteuid()))
}

func unmap(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()) }
