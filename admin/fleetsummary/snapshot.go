package fleetsummary

import (
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/internal/wait"
)

// Snapshot is the state of a fleet. Its JSON is the output of `sluice status --json`. Each list has
// its most urgent entries first.
type Snapshot struct {
	Status   string     `json:"status"` // ok, or degraded if there are problems
	Time     time.Time  `json:"time"`
	Clients  int64      `json:"clients"`
	Waiting  int64      `json:"waiting"`
	Problems []Problem  `json:"problems"`
	Advice   []Advice   `json:"advice"`
	Nodes    []Node     `json:"nodes"`
	Buckets  []Bucket   `json:"buckets"`
	Waiters  []Waiters  `json:"waiters"`
	Holders  []Holder   `json:"holders"`
	Pauses   []Pause    `json:"pauses"`
	Unshared []Unshared `json:"not_shared"`
	Errors   []Errors   `json:"errors"`
}

// Problem is something that needs an operator's attention.
type Problem struct {
	Kind   string   `json:"kind,omitempty"`  // one of status.ProblemKinds
	Nodes  []string `json:"nodes,omitempty"` // the affected nodes
	Bucket string   `json:"bucket,omitempty"`
	Text   string   `json:"text"`
	Remedy string   `json:"remedy,omitempty"` // empty if Text includes it, or if it depends on the cause
}

// Advice is a finding that does not make the fleet degraded.
type Advice struct {
	Node   string `json:"node"`
	Bucket string `json:"bucket,omitempty"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
}

// Node is one node. After an upgrade, its counts are summed over all of its processes.
type Node struct {
	Name string `json:"name"`
	// As in /health, but "degraded" if the node has any problem; "up" if the node has reported
	// none, "unknown" if it did not respond.
	Status  string `json:"status"`
	Version string `json:"version"`
	UptimeS int64  `json:"uptime_s"`
	Clients int64  `json:"clients"`
	InUse   int64  `json:"in_use"`
	Waiting int64  `json:"waiting"`
	Open    int64  `json:"open"`
	Slots   int64  `json:"slots"`
}

// Bucket holds a bucket's totals over all nodes.
type Bucket struct {
	ID           string   `json:"id"`
	Status       string   `json:"status"`          // as in SHOW BUCKETS, or "failing", "blocked" or "stalled"; ok only if all nodes report ok
	Nodes        []string `json:"nodes,omitempty"` // the nodes that report Status; empty if it is ok
	Server       string   `json:"server"`
	InUse        int64    `json:"in_use"`
	Open         int64    `json:"open"`
	Limit        int64    `json:"limit"`
	Waiting      int64    `json:"waiting"`
	OldestWaitMS int64    `json:"oldest_wait_ms"`
	// PausedWaiting is the part of Waiting that waits for the end of a client pause.
	PausedWaiting int64 `json:"paused_waiting,omitempty"`
	// ExtendedWaits counts the requests that wait beyond queue_timeout.
	ExtendedWaits int64 `json:"extended_waits,omitempty"`
	Clients       int64 `json:"clients"`
	// Pooling is the bucket's own mode, which routes may override, or "mixed" if the nodes differ.
	Pooling string `json:"pooling,omitempty"`
	// SavedTables is nil if no client has had #tables.
	SavedTables *SavedTables `json:"saved_tables,omitempty"`
	// UncheckedMS is how long no node has had a connection that would show a fault of the server. It is 0 unless Status is ok.
	UncheckedMS int64 `json:"unchecked_ms,omitempty"`
}

// Waiters is a group of queued clients with the same bucket, node, identity and wait reason.
type Waiters struct {
	Bucket       string      `json:"bucket"`
	Node         string      `json:"node"`
	User         string      `json:"user"`
	Database     string      `json:"database"`
	App          string      `json:"app"`
	Why          string      `json:"why"`
	Reason       wait.Reason `json:"wait_type,omitempty"`
	Remedy       string      `json:"remedy,omitempty"`
	Clients      int64       `json:"clients"`
	OldestWaitMS int64       `json:"oldest_wait_ms"`
}

// Holder is a head blocker that the server has confirmed, or without the server's answer the likely blocker of a
// bucket that is slow or has a queue. If a bucket with a queue has neither, it is a Suspect, or else the client
// that has held a connection longest.
type Holder struct {
	Bucket        string `json:"bucket"`
	Node          string `json:"node"`
	Client        int64  `json:"client"`
	SPID          int64  `json:"spid"`
	User          string `json:"user"`
	Database      string `json:"database"`
	App           string `json:"app"`
	Phase         string `json:"phase"`
	InTransaction bool   `json:"in_transaction"`
	Pins          string `json:"pins"`
	HeldMS        int64  `json:"held_ms"`
	UnreadMS      int64  `json:"unread_ms"` // how long the client has not read its result
	Address       string `json:"address"`
	Host          string `json:"host,omitempty"` // the host name in the client's login
	LikelyBlocker bool   `json:"likely_blocker"`
	InactiveMS    int64  `json:"inactive_ms"` // how long a likely blocker has been idle, or has not read its result

	// Suspect means that the client is no likely blocker, but may hold locks. It is named instead of an older holder.
	Suspect bool `json:"suspect,omitempty"`

	MayHaveWritten  bool     `json:"may_have_written,omitempty"` // the client's open transaction may have written
	Candidates      int      `json:"candidates,omitempty"`       // the number of possible blockers, including this one
	OtherCandidates []Holder `json:"other_candidates,omitempty"` // the next likeliest blockers
	Warning         string   `json:"warning,omitempty"`          // how to confirm a guess

	Confirmation
}

// Confirmation is what the server has reported about a Holder's bucket, as in SHOW BLOCKERS.
type Confirmation struct {
	Confirmed          bool             `json:"confirmed"` // the Holder is a head blocker
	Finding            blocking.Finding `json:"finding,omitempty"`
	BlockedRequests    int64            `json:"blocked_requests,omitempty"`
	BlockedConnections int64            `json:"blocked_connections,omitempty"`
	SetAside           int64            `json:"set_aside,omitempty"` // the part of BlockedRequests that has no connection
	SchemaChange       string           `json:"schema_change,omitempty"`
	Remedy             string           `json:"remedy,omitempty"`
	KillCommand        string           `json:"kill_command,omitempty"`
}

// Pause is a paused database, user, application or address, with its clients on all nodes.
type Pause struct {
	Kind    string `json:"kind"`
	Name    string `json:"name"`
	By      string `json:"paused_by"`
	Since   string `json:"since"`
	Active  int64  `json:"active"`
	Waiting int64  `json:"waiting"`
	Problem string `json:"problem,omitempty"`
	// Unmatched means that the pause selects no connected client.
	Unmatched bool `json:"unmatched,omitempty"`
}

// Unshared is a reason why a node cannot share connections, as in SHOW POOLING.
type Unshared struct {
	Bucket      string `json:"bucket"`
	Node        string `json:"node"`
	Why         string `json:"why"`
	Apps        string `json:"apps"`
	Remedy      string `json:"remedy"`
	Connections int64  `json:"connections"` // 0 for a stall of the whole bucket
	LongestMS   int64  `json:"longest_ms"`
}

// Errors counts the last minute's client errors of one cause and bucket, and has one as an example.
type Errors struct {
	Cause    string `json:"cause"`
	Bucket   string `json:"bucket"`
	Count    int64  `json:"count"`
	User     string `json:"user"`
	Database string `json:"database"`
	App      string `json:"app"`
	Host     string `json:"host,omitempty"`
	Address  string `json:"address"`
	Message  string `json:"message"`
}

const (
	ok       = "ok"
	up       = "up"
	degraded = "degraded"
	// Unknown is the status of a node that did not respond.
	Unknown = "unknown"
	// longWait is how long a client may wait before that is a problem. Short queues are normal.
	longWait = 5 * time.Second
)

// IsFine reports whether the status of a node or bucket needs no attention.
func IsFine(status string) bool { return status == ok || status == up || status == Unchecked }

// OK reports whether the fleet has no problems.
func (s Snapshot) OK() bool { return len(s.Problems) == 0 }
