// Package lastvalues keeps the values that one request of a client leaves for its later ones in
// transaction pooling: SCOPE_IDENTITY(), @@IDENTITY, @@FETCH_STATUS, @@CURSOR_ROWS, @@ROWCOUNT and @@ERROR.
//
// A Client records the correct values, and a Backend records which of them a server session has.
// The package decides how long a backend is held for the next request and which request may use it
// (hold.go), when values are saved and restored (restore.go), and which are put in a
// request's text instead (saved.go). A request that is seen to read a
// value gets the right one, or is refused. If it only may read a lost value, its response is
// watched (placeholderwatch.go). Queries go through a Server; there is no other I/O.
package lastvalues

import (
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// Lost is the name of a value that a request reads and that cannot be restored.
type Lost string

// The values that can be lost.
const (
	LostRowCount      Lost = "@@ROWCOUNT"
	LostError         Lost = "@@ERROR"
	LostIdentity      Lost = "@@IDENTITY"
	LostScopeIdentity Lost = "SCOPE_IDENTITY()"
	LostFetchStatus   Lost = "@@FETCH_STATUS"
	LostCursorRows    Lost = "@@CURSOR_ROWS"
)

func (v Lost) Error() string { return string(v) + " cannot be restored" }

// Client is the state of one client. Use New to create it.
type Client struct {
	lasting    *lastingValues // nil until a request may have changed one of them
	requestSeq uint32         // number of the last request; never 0 after one
	// saved is the value that cannot be restored: @@ERROR if last.failed is set, and otherwise the row count. It is 0
	// if there is none, or if it is not known.
	saved  uint32
	writes uint32 // counts the requests that may have written
	// pastEffects predicts which values are worth keeping. It records the values that this client
	// or its application has read. It also records whether this client has read a value itself (ownReads).
	pastEffects    habits
	last           lastStatement
	queueSkips     uint8 // requests that the identity hold has served ahead of waiting clients
	holdEndedEarly bool  // the identity hold has ended early since the last request ran
}

// habits are the lower 32 bits of a statement.Effects. They pass to other releases, so their numbers are fixed.
type habits uint32

func (h habits) among(e statement.Effects) statement.Effects { return statement.Effects(h) & e }

func (h *habits) add(e statement.Effects) { *h |= habits(e) }

// ownReads is set in Client.pastEffects once the client itself has read a value of an earlier request.
const ownReads = statement.ReadsLast

// New returns the state of a client that has just logged in.
func New() Client { return Client{last: noRows} }

// Reset applies a reset that the client has asked for.
func (c *Client) Reset() {
	c.setLast(noRows)
	c.lasting = nil
}

func (c *Client) countRequest() { c.requestSeq = c.requestSeq%maxVersion + 1 }

// Answered records that the node has answered a begin, commit or rollback by itself, or has dropped a canceled request.
func (c *Client) Answered() {
	if c.last != noRows {
		c.countRequest() // the last backend still has the earlier values
	}
	c.setLast(noRows)
}

// Refused records that a request got an error instead of being run. No backend has that @@ERROR.
func (c *Client) Refused(number int32) {
	c.countRequest()
	c.setKnown(query.Last{Error: number})
}

// Failed records that a request has failed while its backend was prepared. No backend has that @@ERROR.
func (c *Client) Failed() {
	c.countRequest()
	c.setLast(lastStatement{failed: true, failure: refused})
}

// NoteReads records which earlier values a request reads, so that they are kept next time. Record includes it, so call it
// only for a request that was refused because it reads a lost value.
func (c *Client) NoteReads(e statement.Effects) {
	if reads := e & statement.NeedsEarlier; reads != 0 {
		c.pastEffects.add(reads | ownReads)
	}
}

// Expect tells c which values the clients of the same application have read; see Reads. From then on, those
// values are saved for this client too. If one must stay on the server, the client gets a longer hold.
// Only a read by the client itself causes a hold after every request.
func (c *Client) Expect(reads statement.Effects) {
	c.pastEffects.add(reads & (statement.NeedsEarlier | statement.NeedsFetchStatus | errorOnServer | rowCountOnServer | skipsInserts))
}

// RanElsewhere records requests that have run on a backend which the client cannot use again.
func (c *Client) RanElsewhere(wrote bool) {
	c.countRequest()
	if wrote {
		c.writes++
		c.ownLasting().lose(c.requestSeq, query.ScopeIdentity, query.SessionIdentity)
	}
}

// CountedElsewhere records the @@ROWCOUNT of the last request that RanElsewhere recorded.
func (c *Client) CountedElsewhere(rows query.RowCount) { c.setLast(lastStatement{rows: rows}) }

// Outcome describes a request that a backend has answered.
type Outcome struct {
	Response *response.Summary
	Effects  statement.Effects
	Type     tds.PacketType
	Analyzed bool // the request was fully analyzed, so Effects is complete
	Ignored  bool // the server was told to discard the request
	Unparsed bool // the response could not be parsed, so Response is incomplete
	OneCall  bool // the request is an RPC with a single call
	NoCount  bool // NOCOUNT may have been ON

	Substitutable bool // numbers could take the place of all earlier values that the request reads
	Conditional   bool // see statement.Verdict.EndsConditionally
	CallsNothing  bool // the request is a single text that runs no procedure or dynamic SQL
	Disabled      bool // an option such as FMTONLY may have kept statements from running
	RunsNothing   bool // the request only declares variables, or prepares or frees statements
}

// Record notes which values a request has left on a backend. It reports whether the request may
// have written.
func (c *Client) Record(b *Backend, o *Outcome) (wrote bool) {
	if o.setsRowCountAndError() {
		b.wrongRowCount = false
	} else if b.requestSeq != c.requestSeq {
		b.wrongRowCount = true
	}
	c.countRequest()
	b.requestSeq = c.requestSeq
	if b.wrongRowCount {
		b.requestSeq = 0
	}
	if wrote = !o.Analyzed || o.Effects&(statement.Writes|statement.Identity|statement.Unseen) != 0; wrote {
		c.writes++
		b.writes = c.writes
	}
	if !o.keepsValues() {
		c.setLast(c.last.afterRequest(o))
		b.countExpected = o.expectsCount()
	}
	c.holdEndedEarly = false
	c.NoteReads(o.Effects)
	c.pastEffects.add(o.Effects & (ownReads | statement.MayNeedIdentity | statement.Inserts))
	c.recordLasting(b, o)
	return wrote
}

func (c *Client) ownLasting() *lastingValues {
	if c.lasting == nil {
		c.lasting = new(lastingValues)
	}
	return c.lasting
}

func (c *Client) recordLasting(b *Backend, o *Outcome) {
	if o.Ignored || o.Type == tds.PacketTransMgr {
		return
	}
	e := o.Effects
	if !o.Analyzed {
		e = statement.Identity | statement.BatchIdentity
	}
	if e&statement.Resets != 0 && !o.Response.Failed {
		c.lasting, b.lasting = nil, versions{}
	}
	mayHaveSkipped := o.Response.Failed || o.Response.Cancelled || o.Response.IgnoredDuplicate
	if mayHaveSkipped || o.Unparsed || o.Disabled {
		e &^= statement.ReplacesIdentity | statement.ReplacesScopeIdentity | statement.ReplacesFetchStatus
	}
	if e&(statement.Identity|statement.Remembered) != 0 {
		c.ownLasting().record(e, c.requestSeq, &b.lasting)
	}
}

// RowCount returns the client's @@ROWCOUNT, as far as it is known.
func (c *Client) RowCount() query.RowCount { return c.last.rows }

// IsReader reports whether the client has ever read a value of an earlier request, or is expected to
// read a value that only its backend has.
func (c *Client) IsReader() bool {
	return c.pastEffects.among(ownReads) != 0 || c.NeedsServer()
}

// Blank reports whether @@ROWCOUNT and @@ERROR are both 0, as after a BEGIN.
func (c *Client) Blank() bool { return c.last == noRows }

// SurvivesQuery reports whether @@ROWCOUNT and @@ERROR are saved, or can be restored after an internal query
// provided that SaveRowCount comes first.
func (c *Client) SurvivesQuery() bool {
	return c.saved != 0 || !c.last.hasError() && !c.last.tooManyRows
}

// known reports whether the node knows both @@ROWCOUNT and @@ERROR.
func (c *Client) known() bool { return c.saved != 0 || c.SurvivesQuery() && c.last.rows != 0 }

// SurvivesReset reports whether the client would lose no value if the backend were reset.
func (c *Client) SurvivesReset(b *Backend) bool {
	return c.known() && !c.lasting.unsavedIn(&b.lasting)
}

// ReadsFailure reports whether a request with effects e reads an @@ERROR that may not be 0.
func (c *Client) ReadsFailure(e statement.Effects) bool {
	return e&statement.NeedsError != 0 && c.last.hasError()
}
