package spidrules

// Fetcher is the author of a text that fetches @@SPID.
type Fetcher uint8

// The fetchers. Only a program may compare the number with one that the server has stored.
const (
	Program Fetcher = iota
	Library         // a library fetches the number after every login, whether the program needs it or not
	Tool            // an administration tool displays the number
)

// Fetch describes a request that fetches @@SPID, and its client.
type Fetch struct {
	By               Fetcher
	HasAlias         bool // an earlier fetch has returned an alias
	Raised, Silenced bool // the configuration lists the pin reason spid
	Late             bool // the client has used a table
	Pinned           bool // the client keeps its backend anyway
	HasServerID      bool // this request or an earlier one depends on the backend's @@SPID
	CodeUsesServerID bool // stored code of the client's database does
}

// GetsAlias reports whether an alias answers a fetch. Otherwise the client gets the server's number and a pin, so that
// none of its later requests can confuse the two. A program that first fetches the number after it has begun to work is
// likely to use it on the server too.
func (h *History) GetsAlias(f Fetch) bool {
	switch {
	case h.FetchedByProgram, f.By == Library && f.HasAlias: // the number must stay the same
		return true
	case f.Raised, f.HasServerID:
		return false
	case f.Silenced, f.By == Tool:
		return true
	case f.Late && !f.HasAlias:
		return false
	}
	return f.By == Library || !f.Pinned && !f.CodeUsesServerID
}
