//go:build !linux

package sendbudget

import "net"

// limitUnsent does nothing, because only Linux counts sockets against a memory limit that the node reads.
func limitUnsent(net.Conn, int) bool { return false }
