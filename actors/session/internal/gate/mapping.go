package gate

import (
	"slices"
	"strings"
)

// Place is a database that a client uses although its login does not name it.
type Place struct {
	Name string
	// Local means that the mapping assigned the database to the client's bucket when the client
	// entered it.
	Local bool
}

// Mapping returns the bucket to which a client's login would go if it named the given database, or
// "" if there is none.
type Mapping func(database string) (bucket string)

// unlistedDatabase is a name that only a catch-all rule matches.
const unlistedDatabase = "\x00"

// systemDatabases exist on every server, so they never move.
var systemDatabases = []string{"master", "tempdb", "msdb", "model"}

// System reports whether p is a system database.
func (p Place) System() bool { return slices.Contains(systemDatabases, fold(p.Name)) }

// Evidence indicates that a database exists on one server only.
type Evidence struct {
	Recorded bool // the fleet has recorded a move of the database
	Placed   bool // the directory assigns the database, or a reload has changed its bucket
}

// Elsewhere reports whether the database is on a bucket other than the given one, and returns the
// bucket that the mapping names. It needs evidence besides the mapping, because every server may have a
// database of the same name, such as one for logs.
func (p Place) Elsewhere(m Mapping, bucket string, e Evidence) (to string, moved bool) {
	if p.System() {
		return "", false
	}
	to = m(p.Name)
	return to, to != "" && to != bucket && (p.Local || e.Recorded || e.Placed && to != m(unlistedDatabase))
}

// Home is the bucket to which a tenant has moved.
type Home struct {
	Bucket string `json:"bucket,omitempty"`
	// Server is the address that the bucket had at the move. It identifies the bucket even under another id.
	Server string `json:"server,omitempty"`
	// Left has the ids and addresses of the buckets that the tenant has left, in lower case and
	// separated by spaces. It is empty if they are not known.
	Left string `json:"left,omitempty"`
}

// HasLeft reports whether a bucket other than the home, given by its ids and its address, is known
// to have an outdated copy of the tenant. Other buckets may have a replica, or another database of
// that name.
func (h Home) HasLeft(names ...string) bool {
	left := strings.Fields(h.Left)
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(left, strings.ToLower(name)) })
}

// Homes returns the recorded home of a tenant. The Pause only names the tenant's database or user.
type Homes func(Pause) (Home, bool)

// Holds reports whether a bucket has the tenant's data. current is the home bucket as this node now
// configures it, which may have another ID or address, or the zero Home if there is none.
func (h Home) Holds(bucket, current Home) bool {
	if current.Bucket != "" {
		h = current
	}
	return bucket.Bucket != "" && (strings.EqualFold(bucket.Bucket, h.Bucket) || h.Server != "" && bucket.Server == h.Server)
}
