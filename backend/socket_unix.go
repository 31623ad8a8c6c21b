//go:build unix

package backend

import (
	"math"
	"time"
)

const (
	// maxKeepAliveProbes is the largest probe count that Linux accepts.
	maxKeepAliveProbes = 127
	// halfCloseLimit is how long the system waits for the peer's FIN while the socket is open.
	halfCloseLimit = time.Duration(math.MaxInt64)
)
