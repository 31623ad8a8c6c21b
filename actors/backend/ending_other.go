//go:build !linux

package backend

import (
	"net"
	"time"
)

// acknowledged is not known here: what the server's keep-alive needs is all
// that is waited for.
func acknowledged(*net.TCPConn) bool { return false }

// ended is not known either.
func ended(*net.TCPConn) bool { return false }

// lastData is not known either.
func lastData(*net.TCPConn) time.Duration { return -1 }
