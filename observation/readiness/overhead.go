package readiness

import (
	"slices"
	"time"
)

// Cost describes a completed request, and the work that transaction pooling would add to it.
type Cost struct {
	Took     time.Duration // from the request to the end of its response
	Checkout bool          // the request would have to acquire a connection
	Setup    bool          // after the checkout, settings or a deferred BEGIN would be sent first
	// OwnHostName means that the connection must have logged in with the client's host name or process ID.
	OwnHostName bool
}

// Overhead describes the round trips that transaction pooling would add to the clients' requests.
type Overhead struct {
	Checkouts int64 `json:"checkouts"`
	Setups    int64 `json:"setups"`  // the checkouts that need a setup batch even without shared databases
	Queries   int64 `json:"queries"` // follow-up queries that save values or read session state back
	// RoundTrip is the mean duration of a trivial request.
	RoundTrip time.Duration `json:"round_trip_ns"`
	// BusySeconds is the total time for which clients that were not pinned needed a connection, and
	// PeakBusy the largest number of such clients at one time.
	BusySeconds float64 `json:"busy_seconds"`
	PeakBusy    int     `json:"peak_busy"`
}

// RoundTrips returns the number of Sluice's own round trips. With shared databases, every checkout
// begins with a USE.
func (o Overhead) RoundTrips(sharesDatabases bool) int64 {
	if sharesDatabases {
		return o.Checkouts + o.Queries
	}
	return o.Setups + o.Queries
}

// Connections returns how many more connections the round trips take at the peak. By Little's law,
// the connections in use grow in proportion to the time for which each is held.
func (o Overhead) Connections(sharesDatabases bool) float64 {
	if o.BusySeconds <= 0 {
		return 0
	}
	return float64(o.PeakBusy) * float64(o.RoundTrips(sharesDatabases)) * o.RoundTrip.Seconds() / o.BusySeconds
}

func (o *Overhead) add(other Overhead) {
	if all := o.Checkouts + other.Checkouts; all > 0 {
		o.RoundTrip += time.Duration(float64(other.RoundTrip-o.RoundTrip) * float64(other.Checkouts) / float64(all))
	}
	o.Checkouts += other.Checkouts
	o.Setups += other.Setups
	o.Queries += other.Queries
	o.BusySeconds += other.BusySeconds
	o.PeakBusy += other.PeakBusy
}

// overhead collects an Overhead. Observe mode sends no queries, so it estimates a trivial request's
// duration from the fastest recent request. The estimate tracks the load of the server and the network.
type overhead struct {
	sum        Overhead // running totals, without RoundTrip and PeakBusy
	recent     [32]time.Duration
	completed  int
	roundTrips float64 // sum of the round-trip estimates of all completed requests, in seconds
	busy       gauge
	busySince  time.Time // when sum.BusySeconds was last updated
}

func (o *overhead) count(c Cost) {
	o.recent[o.completed%len(o.recent)] = c.Took
	o.completed++
	o.roundTrips += slices.Min(o.recent[:min(o.completed, len(o.recent))]).Seconds()
	o.sum.Checkouts += int64(oneIf(c.Checkout))
	o.sum.Setups += int64(oneIf(c.Checkout && c.Setup))
}

// addBusy changes the number of clients in the Busy state.
func (o *overhead) addBusy(n int) {
	now := time.Now()
	o.sum.BusySeconds += float64(o.busy.now) * now.Sub(o.busySince).Seconds()
	o.busySince = now
	o.busy.add(n)
}

func (o *overhead) snapshot() Overhead {
	o.addBusy(0)
	s := o.sum
	s.PeakBusy, s.RoundTrip = o.busy.peak, time.Duration(o.roundTrips/float64(max(o.completed, 1))*float64(time.Second))
	return s
}
