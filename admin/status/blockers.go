package status

import (
	"strings"
	"time"
)

// blockingTime is how long a client must be inactive, or a request must run, to be taken for part of a
// blocking chain.
const blockingTime = time.Second

// FindBlocker ends a sentence that tells an operator how to get certainty about a blocker.
// The query returns only head blockers.
const FindBlocker = "run this directly on the server: SELECT blocking_session_id FROM sys.dm_os_waiting_tasks WHERE wait_type LIKE 'LCK%' " +
	"EXCEPT SELECT session_id FROM sys.dm_os_waiting_tasks WHERE wait_type LIKE 'LCK%'"

// PhaseOnServer returns the phase in a row of SHOW BACKENDS, and how long an unread result has kept its request
// running. A client whose result is buffered counts as idle.
func PhaseOnServer(r Row) (phase string, unreadMS int64) {
	if r["unread_ms"] != "" && r["idle_ms"] != "" {
		return "idle", 0
	}
	return r["phase"], r.Int("unread_ms")
}

// InactiveMS returns how long the client in a row of SHOW BACKENDS has been inactive while it may hold
// locks, or 0 if that is too short to matter. Such a client is idle with a transaction or an application
// lock, or is not reading its result. Sluice cannot see the locks themselves.
func InactiveMS(r Row) int64 {
	phase, inactive := PhaseOnServer(r)
	if phase == "idle" && (r["in_transaction"] == "true" || strings.Contains(r["pins"], "app_lock")) {
		inactive = r.Int("idle_ms")
	}
	if inactive < ms(blockingTime) {
		return 0
	}
	return inactive
}

// WriteEvidence ranks a row of SHOW BACKENDS by whether its transaction has written: 1 if it may have,
// -1 if it has not, and 0 if that is unknown.
func WriteEvidence(r Row) int {
	switch r["may_have_written"] {
	case "true":
		return 1
	case "false":
		return -1
	}
	return 0
}

// MayBeBlocked reports whether a row of SHOW BACKENDS has a request that may be waiting for a lock.
func MayBeBlocked(r Row) bool {
	return r["phase"] == "busy" && r.Int("unread_ms") == 0 && (r["held_ms"] == "" || r.Int("held_ms") >= ms(blockingTime))
}
