//go:build !linux

package liveness

import (
	"net"
	"time"
)

const supported = false

// LimitBackoff does nothing on this system.
func LimitBackoff(net.Conn, time.Duration) bool { return false }

// Of reports that the peer's silence is unknown on this system.
func Of(net.Conn) (s Silence, ok bool) { return s, false }
