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

// Elsewhere looks up the database's bucket in the mapping, and reports whether the database has
// moved there from the given bucket. A different bucket alone does not prove a move: every server
// may have a database of this name, such as one for logs. One of these must also be true:
//
//   - p.Local is set.
//   - e.Recorded is set.
//   - e.Placed is set, and the new bucket is not the catch-all bucket.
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

// HasLeft reports whether the tenant is known to have moved away from a bucket, which then has an
// outdated copy. The arguments are the ids and the address of that bucket, which must not be the
// home. A bucket that the tenant never left may have a replica, or an unrelated database of the
// same name.
func (h Home) HasLeft(names ...string) bool {
	left := strings.Fields(h.Left)
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(left, strings.ToLower(name)) })
}

// Homes looks up the bucket to which a tenant has moved. The argument identifies the tenant by
// database or user. Despite its type, it does not mean that the tenant is paused.
type Homes func(Pause) (Home, bool)

// Holds reports whether the given bucket is the tenant's home: it has the same id or the same
// server address. The home's id or address may have changed since h was recorded. So the caller
// passes the home's present configuration as current, or the zero Home if this node has no such
// bucket.
func (h Home) Holds(bucket, current Home) bool {
	if current.Bucket != "" {
		h = current
	}
	return bucket.Bucket != "" && (strings.EqualFold(bucket.Bucket, h.Bucket) || h.Server != "" && bucket.Server == h.Server)
}
