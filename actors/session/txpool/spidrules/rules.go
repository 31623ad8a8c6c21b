// Package spidrules decides which client gets an alias for @@SPID, and which requests it may then send. The alias
// exists only in the node, so the server must never compare it with the ID of a session. The package does no I/O.
package spidrules

// History is what a client has done with its alias.
type History struct {
	// FetchedByProgram means that the Fetcher of some fetch was Program. SQLRDD uses either the fetched number or
	// the server's for each purpose, but never both. Rails and tools only display the number.
	FetchedByProgram bool
	SentBack         bool // the alias may be stored on the server
}

// Request describes a request of the client.
type Request struct {
	Lost           bool // another client may have the same alias
	Fetches        bool // the request returns the alias
	HasAlias       bool // the number is in the request's text or parameters
	MayStore       bool // the request may write, or change its session
	UsesServerID   bool // the request, or code that it runs, depends on the backend's @@SPID
	CodeFetches    bool // code that the request runs returns the backend's @@SPID
	HasServerID    bool // this request or an earlier one does
	TakesSessionID bool // the request has KILL, or reads the system views of other sessions
	FindsSessions  bool // the request looks sessions up by their IDs, which may come from a table
}

// Refusal says why a request must not run, and what to do. It is empty for a request that may run.
type Refusal string

// The refusals.
const (
	NotASession Refusal = "a session ID from 5000 up is an alias, which names no session on the server; find its client with SHOW CLIENTS, or add spid to pins.raise"
	Mixed       Refusal = "the client both sends that number and uses @@SPID on the server, where it differs; add spid to pins.raise, or to pins.silence if the server only logs it"
	TwoIDs      Refusal = "stored code or dynamic SQL would return the server's number instead; add spid to pins.raise, or to pins.silence if the number is only displayed"
	Duplicate   Refusal = "another client may now have the same number; open a new connection"
)

// Fetched records a fetch of the alias.
func (h *History) Fetched(by Fetcher) { h.FetchedByProgram = h.FetchedByProgram || by == Program }

// Reset records a reset by the client, after which it relies on nothing that it has stored for its session.
func (h *History) Reset() { h.SentBack = false }

// Checked reports whether the client must not use both its alias and the server's ID.
func (h *History) Checked() bool { return h.FetchedByProgram }

// Searches reports whether Admit needs r.HasAlias.
func (h *History) Searches(r Request) bool {
	mayStoreFirst := r.MayStore && !h.SentBack
	return r.Lost || r.TakesSessionID || h.Checked() && (r.HasServerID || mayStoreFirst)
}

// Admit decides whether a request may run, and records it if so.
func (h *History) Admit(r Request) Refusal {
	switch {
	case r.Lost && (r.Fetches || r.HasAlias):
		return Duplicate
	case r.TakesSessionID && r.HasAlias:
		return NotASession
	case !h.Checked():
		return ""
	case r.HasAlias && r.HasServerID, h.SentBack && r.UsesServerID:
		return Mixed
	case r.CodeFetches:
		return TwoIDs
	case r.FindsSessions && !r.HasServerID: // the IDs that such a program stores are aliases
		return NotASession
	}
	h.SentBack = h.SentBack || r.HasAlias && r.MayStore
	return ""
}
