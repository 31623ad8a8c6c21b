package blocking

import (
	"cmp"
	"slices"
	"time"
)

// Client is a client of the fleet that has a server connection.
type Client struct {
	Session           // the names are those of the client's own login
	Node       string `json:"node"`
	ID         uint64 `json:"id"`
	Address    string `json:"address"`
	Pins       string `json:"pins,omitempty"`
	Wrote      bool   `json:"wrote,omitempty"`       // its transaction may have written
	NotReading bool   `json:"not_reading,omitempty"` // Idle is the time for which it has not read its result
	// InactiveSince identifies the period that Idle measures, in Unix milliseconds on the client's node. It is 0
	// while the client is active.
	InactiveSince int64 `json:"inactive_since,omitempty"`
	Local         bool  `json:"-"` // this process serves the client
}

// Connection is a server connection in the Scope of an Answer.
type Connection struct {
	SPID   SPID          `json:"spid"`
	InUse  bool          `json:"in_use,omitempty"`
	Held   time.Duration `json:"held_ns,omitempty"`
	Client *Client       `json:"client,omitempty"` // set only if the Answer names the SPID
}

// Occupancy describes a bucket's connections in one process, or in several.
type Occupancy struct {
	Waiting     int          `json:"waiting"`  // clients that wait for a connection
	Inactive    int          `json:"inactive"` // connections of clients that are idle, or do not read their results
	Running     int          `json:"running"`
	Elsewhere   int          `json:"elsewhere"` // connections in use that are not in the Scope
	Connections []Connection `json:"connections"`
	Partial     bool         `json:"-"` // a process has not responded
	// AtOwnLimit counts those of Waiting whose tenant or user has reached its connection limit.
	AtOwnLimit int `json:"at_own_limit,omitempty"`
	// SetAside counts the requests that wait for a lock without a connection. They are not part of Waiting.
	SetAside int `json:"set_aside,omitempty"`
	// Behind counts those of SetAside that are in the Scope, by their Block.Blocker.
	Behind map[SPID]int `json:"behind,omitempty"`
}

// Add adds the census of another process.
func (c *Occupancy) Add(other Occupancy) {
	c.Waiting += other.Waiting
	c.AtOwnLimit += other.AtOwnLimit
	c.SetAside += other.SetAside
	for blocker, n := range other.Behind {
		if c.Behind == nil {
			c.Behind = map[SPID]int{}
		}
		c.Behind[blocker] += n
	}
	c.Inactive += other.Inactive
	c.Running += other.Running
	c.Elsewhere += other.Elsewhere
	c.Connections = append(c.Connections, other.Connections...)
}

// Finding is the result of a search for blockers, or says who owns a session. SHOW BLOCKERS shows it.
type Finding string

// The findings.
const (
	OwnClient    Finding = "client"       // a client of the bucket, on any node
	Outside      Finding = "outside"      // not a connection of the bucket's pool
	Unidentified Finding = "unidentified" // the session exists, but the census cannot show whose it is
	NoSession    Finding = "no_session"   // the SPID is negative
	Ended        Finding = "ended"        // the session has ended since, or its client has released it
	Deadlock     Finding = "deadlock"     // the server ends a cycle by itself

	NotBlocked Finding = "not_blocked"
	NoAnswer   Finding = "no_answer"
)

// IsBlocker reports whether a head with this finding still blocks, as far as the server has shown.
func (f Finding) IsBlocker() bool {
	return f == OwnClient || f == Outside || f == Unidentified || f == NoSession
}

// Owner is the owner of a server session. Unless Finding is OwnClient, only the Session of its Client is set.
type Owner struct {
	Client
	SPID    SPID
	Finding Finding
	Held    time.Duration
}

// Blocker is the head of a chain.
type Blocker struct {
	Owner
	Requests     int // all blocked requests
	SetAside     int // the bucket's requests among them that have no connection
	Connections  int // the bucket's connections among them
	Longest      time.Duration
	SchemaChange *Owner // nil if no request waits for a schema lock
	// Unchanged means that the head is a client that has been inactive since before the query. So it is still in
	// the transaction that the server has seen.
	Unchanged bool

	blocked []SPID // the sessions that Connections counts
}

// Is reports whether two blockers of a Report are the same.
func (b Blocker) Is(other Blocker) bool { return b.SPID == other.SPID }

// Demand returns how many of the bucket's connections the chain would hold if no request were set aside.
func (b Blocker) Demand() int { return b.Connections + b.SetAside }

// isRoutine reports whether a chain is brief and small. Short waits alone do not show that, because requests that
// have spent most of their command timeout in the queue are canceled soon.
func (b Blocker) isRoutine(running int) bool {
	return max(b.Longest, b.Idle) < MinWait && 2*b.Demand() <= running
}

// Report says why the clients of a bucket wait.
type Report struct {
	At, AskedAt                time.Time
	Waiting, Inactive, Running int
	AtOwnLimit, SetAside       int       // as in Occupancy
	Blockers                   []Blocker // the one with the largest Demand first
	Partial                    bool      // a process has not responded
	Problem                    string    // why it is unknown whether anything is blocked; else ""
}

// NewReport matches an answer with a census that was taken after it, and before now.
func NewReport(a *Answer, c Occupancy, now time.Time) *Report {
	r := &Report{At: now, Waiting: c.Waiting, AtOwnLimit: c.AtOwnLimit, SetAside: c.SetAside, Inactive: c.Inactive, Running: c.Running, Partial: c.Partial}
	if !a.ValidAt(now) {
		r.Problem = "no node has a recent answer from the server"
		return r
	}
	r.AskedAt = a.AskedAt
	m := matcher{answer: a, age: now.Sub(a.AskedAt), complete: !c.Partial && c.Elsewhere == 0, bySPID: map[SPID][]Connection{}, behind: c.Behind}
	for _, conn := range c.Connections {
		m.bySPID[conn.SPID] = append(m.bySPID[conn.SPID], conn)
	}
	unrelated := 0
	for _, chain := range a.Chains {
		switch b := m.blockerOf(chain); {
		case b.isRoutine(c.Running):
		case b.Demand() > 0, b.Finding == OwnClient && !m.complete:
			r.Blockers = append(r.Blockers, b)
		default:
			unrelated++
		}
	}
	slices.SortStableFunc(r.Blockers, func(x, y Blocker) int { return cmp.Compare(y.Demand(), x.Demand()) })
	switch {
	case len(r.Blockers) > 0:
	case c.SetAside > 0:
		r.Problem = "requests are set aside, and their blocker is changing or has just finished"
	case c.Elsewhere > 0:
		r.Problem = "some connections are not to the server that was asked"
	case unrelated > 0 && c.Partial, unrelated == maxChains:
		r.Problem = "the server has blocked requests that may or may not be this bucket's"
	}
	return r
}

// Head returns the blocker with the largest Demand that still blocks, or nil. r may be nil.
func (r *Report) Head() *Blocker {
	if r == nil {
		return nil
	}
	if i := slices.IndexFunc(r.Blockers, func(b Blocker) bool { return b.Finding.IsBlocker() }); i >= 0 {
		return &r.Blockers[i]
	}
	return nil
}

// NothingBlocked reports whether the server has shown that none of the bucket's requests is blocked. r may be nil.
func (r *Report) NothingBlocked() bool { return r != nil && r.Problem == "" && len(r.Blockers) == 0 }

// matcher finds the owners of an answer's sessions.
type matcher struct {
	answer   *Answer
	age      time.Duration // a state that the census found to be older than this began before the query
	complete bool          // bySPID has every connection that is in use
	bySPID   map[SPID][]Connection
	behind   map[SPID]int
}

func (m matcher) blockerOf(c Chain) Blocker {
	b := Blocker{Owner: m.ownerOf(c.Head), Requests: len(c.Waiters), Longest: c.Longest}
	if c.Cycle {
		b.Finding = Deadlock
	}
	b.Unchanged = b.Finding == OwnClient && b.InactiveSince != 0 && b.Idle > m.age
	if !c.Cycle { // the head of a cycle is also a waiter
		b.SetAside = m.behind[c.Head]
	}
	for _, spid := range c.Waiters {
		b.SetAside += m.behind[spid] // such as a schema change
		if slices.ContainsFunc(m.bySPID[spid], func(conn Connection) bool { return conn.InUse }) {
			b.blocked = append(b.blocked, spid)
		}
	}
	b.Connections = len(b.blocked)
	b.Requests += b.SetAside
	if c.SchemaChange != 0 {
		b.SchemaChange = new(m.ownerOf(c.SchemaChange))
	}
	return b
}

func (m matcher) ownerOf(spid SPID) Owner {
	session, exists := m.answer.Sessions[spid]
	switch conns := m.bySPID[spid]; {
	case spid < 0:
		return Owner{SPID: spid, Finding: NoSession}
	case !exists:
		return Owner{SPID: spid, Finding: Ended}
	case len(conns) == 0 && m.complete:
		return Owner{SPID: spid, Finding: Outside, Client: Client{Session: session}}
	case len(conns) != 1:
		return Owner{SPID: spid, Finding: Unidentified, Client: Client{Session: session}}
	case conns[0].Client == nil, conns[0].Held <= m.age:
		return Owner{SPID: spid, Finding: Ended}
	default:
		return Owner{SPID: spid, Finding: OwnClient, Client: *conns[0].Client, Held: conns[0].Held}
	}
}
