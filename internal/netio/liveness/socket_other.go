//go:build !linux

package liveness

import (
	"net"
	"time"
)

const supported = false

// LimitBackoff does nothing on this system.
func LimitBackoff(net.Conn, time.Duration) bool { return false }

// HasUnackedData returns false, because this package cannot detect unacknowledged data on this system.
func HasUnackedData(net.Conn) bool { return false }

// Of reports that the peer's silence is unknown on this system.
func Of(net.Conn) (s Silence, ok bool) { return s, false }
