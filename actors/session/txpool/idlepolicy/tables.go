package idlepolicy

import (
	"cmp"
	"math/bits"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

// A client that only #tables pin can release its backend once they are saved. A save and the later restore cost the
// server dozens of statements, so a client that is busy with its tables keeps its backend until that is needed.

const (
	// rapidUse is the interval below which repeated use of the tables keeps them on the server, for as long again.
	rapidUse = time.Second
	// minSpared is how many of a client's last eight bursts of requests must have done without the tables. With fewer,
	// the client counts as using them for almost every request.
	minSpared = 2
	// patientSaves is how many saves wait for MinIdle after one has begun too early. Other saves wait only for
	// minIdleAfterPauses, because MinIdle is longer than the usual save and restore together.
	patientSaves = 32
	// The pause after a failed save doubles from firstBackoff to maxBackoff. Each attempt can keep a struggling server
	// busy for seconds.
	firstBackoff = time.Second
	maxBackoff   = time.Minute
	// interruptionsLast is how long a client may send requests without another attempt, before its interruptions are
	// forgotten. The doubled idle time could otherwise exceed all of its pauses forever.
	interruptionsLast = time.Second
	// maxTimeoutDoublings limits TableHistory.Timeout.
	maxTimeoutDoublings = 5
)

// Tables describes a client that its #tables pin.
type Tables struct {
	Savable bool // nothing that the node knows rules out a save
	Yielded bool // the step YieldTables has been taken since the last request
	Called  bool // the open transaction has called a procedure
	Scarce  bool // a request has recently waited for a save
	Leaving bool // an upgrade waits for the client
	Age     time.Duration
	History TableHistory
}

// TableHistory records how a client uses its #tables, and how its saves have ended. Its times are ages of the connection.
// The zero value is a client that uses its tables for every request.
type TableHistory struct {
	lastUse, retryAt        time.Duration
	lastAttempt             time.Duration // the end of the first request after an attempt
	spared                  uint8         // a bit for each recent burst of requests, set if the burst did not need the tables
	rapid                   bool          // the last two uses were less than rapidUse apart, with a pause between them
	awaitsUse               bool          // another save would fail too, unless the tables change
	failures, interruptions uint8
	timeouts                uint8
	everSaved               bool
	attempted               bool  // a save has succeeded or was interrupted since the last request
	patience                uint8 // how many more saves wait for MinIdle
}

// Request records a request that has ended at the given age. pause is the idle time before it.
func (h *TableHistory) Request(age, pause time.Duration, usedTables bool) {
	if pause >= MinIdle {
		h.spared = h.spared<<1 | 1
	} else if h.attempted {
		h.patience = patientSaves
	}
	if h.attempted {
		h.lastAttempt = age
	} else if h.interruptions > 0 && age-h.lastAttempt >= interruptionsLast {
		h.interruptions, h.patience = 0, max(h.patience, 1)
	}
	h.attempted = false
	if !usedTables {
		return
	}
	if h.spared&1 != 0 { // the first use in this burst
		h.rapid = age-h.lastUse < rapidUse
	}
	h.spared &^= 1
	h.lastUse = age
	h.awaitsUse = false
}

// JustUsed reports whether an earlier request has used the tables less than rapidUse ago.
func (h *TableHistory) JustUsed(age time.Duration) bool { return age-h.lastUse < rapidUse }

// Busy reports whether the client uses its tables for almost every request.
func (h *TableHistory) Busy() bool { return bits.OnesCount8(h.spared) < minSpared }

// Saved records a successful save.
func (h *TableHistory) Saved() {
	h.failures, h.interruptions = 0, 0
	h.everSaved, h.attempted = true, true
	h.patience -= min(h.patience, 1)
}

// Interrupted records a save that a request has cut short. The next one waits for a longer pause.
func (h *TableHistory) Interrupted() {
	h.attempted = true
	if MinIdle<<h.interruptions < MaxInterval {
		h.interruptions++
	}
}

// minIdle returns how long the client must be idle before a save. A first save is long, and an @@ERROR may be read at once.
func (h *TableHistory) minIdle(last LastValue) time.Duration {
	if h.everSaved && h.patience == 0 && h.interruptions == 0 && last == NoLastValue {
		return minIdleAfterPauses
	}
	return MinIdle << h.interruptions
}

// Postponed records a save that has to wait for another client's self-check or save.
func (h *TableHistory) Postponed(age time.Duration) { h.retryAt = age + MinIdle }

// Refused records a save that has failed without a query. Such an attempt is cheap, so the pause does not grow.
func (h *TableHistory) Refused(age time.Duration) {
	h.retryAt, h.failures = age+firstBackoff, max(h.failures, 1)
}

// Failed records a failed save. If the tables themselves are the cause, the next save also waits for their next use.
func (h *TableHistory) Failed(age time.Duration, byTables bool) {
	pause := min(firstBackoff<<h.failures, maxBackoff)
	if pause < maxBackoff {
		h.failures++
	}
	h.retryAt, h.awaitsUse = age+pause, byTables
}

// TimedOut records a save that has exceeded its Timeout.
func (h *TableHistory) TimedOut(age time.Duration) {
	h.timeouts = min(h.timeouts+1, maxTimeoutDoublings)
	h.Failed(age, false)
}

// Timeout returns the time limit of the next save, which doubles after each one that has exceeded it. With a fixed
// limit, a slow server would repeat the same attempts forever, while their clients fill the pool.
func (h *TableHistory) Timeout(first time.Duration) time.Duration { return first << h.timeouts }

// untilSave returns the time until the tables should be saved; it is not positive if that is now. ok is false if no
// save is due before the next request.
func untilSave(c *Client, demand Demand, idle time.Duration) (wait time.Duration, ok bool) {
	h, age := &c.Tables.History, c.Tables.Age
	if !c.Tables.Savable || h.awaitsUse {
		return 0, false
	}
	wait = max(h.retryAt-age, h.minIdle(c.LastValue)-idle)
	switch {
	case demand >= Awaited, c.Tables.Leaving && c.LastValue != ExpectedLastValue:
	case h.Busy() && !c.Tables.Scarce, c.LastValue != NoLastValue:
		wait = max(wait, QuietHold-idle)
	case h.rapid:
		wait = max(wait, h.lastUse+rapidUse-age)
	}
	return wait, true
}

// savesOnDemand reports whether the tables would be saved now if another request waited.
func savesOnDemand(c *Client, idle time.Duration) bool {
	wait, ok := untilSave(c, Awaited, idle)
	return ok && wait <= 0 && c.Tables.History.failures == 0
}

// decideForTables completes a decision to keep the backend of a pinned client. due is the step to take once a save is due.
func decideForTables(c *Client, d Decision, due Step, cause Cause, demand Demand, idle time.Duration) Decision {
	if due == YieldTables && c.Tables.Called { // a deployment could soon make the transaction impossible to release
		demand = max(demand, Awaited)
	}
	wait, ok := untilSave(c, demand, idle)
	switch {
	case !ok:
		return d
	case wait <= 0 && cause == Timer && !c.Done.Has(due):
		d.Step = due
		return d
	case idle < MinIdle && (wait <= 0 || wait > MinIdle-idle): // demand is not watched before then
		wait = MinIdle - idle
	}
	wait = min(max(wait, time.Millisecond), MaxInterval)
	d.After = min(wait, cmp.Or(d.After, wait))
	return d
}

// keptOnlyForTables reports whether a transaction might be released if the client's tables were no obstacle.
func keptOnlyForTables(c *Client) bool {
	return c.Obstacle == readonly.Pinned && c.Tables.Savable && !c.Tables.Yielded
}

// MaySave reports whether demand could lead to a save of the client's tables.
func (c *Client) MaySave(idle time.Duration) bool {
	return c.Tables.Savable && idle >= MinIdle && (c.Reason == Pinned || keptOnlyForTables(c))
}
