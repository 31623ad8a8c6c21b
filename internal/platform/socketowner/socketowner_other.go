//go:build !linux

package socketowner

import "net/netip"

// Supported is true if this system reports the owners of sockets.
const Supported = false

func lookUp(_, _ netip.AddrPort) (uid uint32, ok bool) { return 0, false }
