package status

import "time"

const (
	// stalledText is the same on all nodes, so that a fleet's summary lists it once.
	stalledText = "no running request has had a response for over 5 seconds, and no connection is free to check the server"
	// StalledAdvice is the remedy for the status "stalled".
	StalledAdvice = "Connect to the server directly. If it responds, the requests are blocked or slow; see SHOW BLOCKERS and SHOW STATEMENTS"
)

// Health returns the bucket's health. It is the only source of a bucket's status, for the console, /health and the page.
func (b Bucket) Health() BucketHealth {
	g := b.Gauges
	h := BucketHealth{
		ID: b.ID, Address: b.Address, Open: g.Open.Load(), Idle: g.Unused(), InUse: g.InUse(), Waiting: b.Sessions.Waiting(),
		Limit: g.Limit.Load(), Slots: g.Slots.Load(), Paused: g.Paused.Load() != 0, Off: b.Disabled.Load(),
	}
	h.Status, h.Error, h.Diagnosis = b.serverState()
	if e := g.Refused.Load(); e != nil {
		h.MinIdle = *e
	}
	if b.Code != nil {
		h.UnreadCode = b.Code.Stuck()
	}
	if h.Off {
		h.Status = "disabled"
	}
	if h.Paused {
		h.Status = "paused"
	}
	return h
}

// serverState returns the gravest condition of the bucket's server or governor.
func (b Bucket) serverState() (status, why string, _ Diagnosis) {
	g := b.Gauges
	fault, failure, noRoom, serverError := g.Fault.Load(), g.Failure.Load(), g.NoRoom.Load(), g.ServerError.Recent(time.Now())
	switch {
	case fault != nil:
		return "restarting", *fault, ""
	case failure != nil && g.Answering.Load():
		return "failing", "open connections work, but new ones fail: " + *failure, diagnoseServer(g.DialError.Load())
	case failure != nil:
		return "unreachable", *failure, diagnoseServer(g.DialError.Load())
	case noRoom != nil:
		return "full", *noRoom, ""
	case serverError != "":
		return "failing", serverError, ""
	case g.Stalled.Load():
		return "stalled", stalledText, ""
	}
	return "ok", "", ""
}

// uncheckedAfter is how long after its last connection the node trusts that a server is up.
const uncheckedAfter = 5 * time.Second

// uncheckedFor returns how long the node has been without a connection that would show a fault of the server, or 0 if it
// has or just had one. started is the start of the process.
func (b Bucket) uncheckedFor(started, now time.Time) time.Duration {
	g := b.Gauges
	switch contact := g.ContactAt.Load(); {
	case g.Idle.Load()+g.Leased.Load() > 0:
		return 0
	case contact == 0:
		return max(now.Sub(started), time.Millisecond)
	case now.Sub(time.Unix(contact, 0)) < uncheckedAfter:
		return 0
	default:
		return now.Sub(time.Unix(contact, 0))
	}
}

// LongestWait returns how long the bucket's oldest queued or paused client has waited.
func (b Bucket) LongestWait() time.Duration { return b.Sessions.LongestWait(time.Now()) }
