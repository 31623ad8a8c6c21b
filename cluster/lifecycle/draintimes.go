package lifecycle

import "time"

// DrainTimes says how long a drain waits for clients.
type DrainTimes struct {
	Idle time.Duration // for clients that are idle outside a transaction, but have session state
	Busy time.Duration // for all other clients
}

// FullDrainTimes gives every client the whole timeout.
func FullDrainTimes(timeout time.Duration) DrainTimes { return DrainTimes{timeout, timeout} }
