package node

import (
	"sync/atomic"

	"sluice.internal/sluice.git/actors/bucket"
)

// Clients and server connections share the process's file descriptors. The buckets' limits may add up to far more
// than the buckets ever use, so descriptors are reserved for only a part of that sum. If descriptors run short, the
// buckets share those that clients do not use, and requests wait as in a full pool.

const (
	// reserveDivisor limits the reserve for server connections to a fraction of all descriptors.
	reserveDivisor = 32
	// internalFiles is the part of reservedFiles that neither clients nor server connections may use.
	internalFiles = 64
	// spareFiles is the rest of reservedFiles. A bucket may use these descriptors only while it has less than an
	// equal share of all descriptors.
	spareFiles = reservedFiles - internalFiles
)

// fileUse describes the process's use of file descriptors.
type fileUse struct {
	limit       int // 0 for unlimited
	clients     int
	backends    int // server connections
	maxBackends int // the sum of the buckets' limits
	buckets     int
}

// reservedForBackends returns how many descriptors new clients must leave to server connections.
func (u fileUse) reservedForBackends() int {
	return max(u.backends, min(u.maxBackends, u.limit/reserveDivisor))
}

// coversAllLimits reports whether all buckets can reach their limits.
func (u fileUse) coversAllLimits() bool {
	return u.limit == 0 || u.clients+u.maxBackends+reservedFiles <= u.limit
}

// bucketCeiling returns how many connections the descriptors allow a bucket that has own connections.
// When a small bucket takes spare descriptors, the ceiling of large buckets falls, and they close
// connections as clients release them.
func (u fileUse) bucketCeiling(own int) int {
	all := u.limit - internalFiles - u.clients
	reachable := own + all - u.backends
	share := (all - spareFiles) / max(u.buckets, 1)
	return max(reachable-spareFiles, min(reachable, share), 1)
}

// fileBudget has the descriptor limit, and caches a result of countFiles.
type fileBudget struct {
	limit       int
	maxBackends atomic.Int64 // fileUse.maxBackends at the last count
}

// countFiles returns the current use of descriptors, and updates n.files.maxBackends. It takes no lock, so that a
// reload delays neither new clients nor governors.
func (n *Node) countFiles() fileUse {
	u := fileUse{limit: n.files.limit, clients: n.sessions.Connections()}
	var gauges []*bucket.Gauges
	if published := n.gauges.Load(); published != nil {
		gauges = *published
	}
	for _, g := range gauges {
		u.backends += int(g.Open.Load())
		u.maxBackends += int(g.Limit.Load())
		u.buckets++
	}
	n.files.maxBackends.Store(int64(u.maxBackends))
	return u
}

// fileCeiling returns how many connections the descriptors allow a bucket that has the given number open, or 0 for no
// limit. It implements bucket.Config.FileCeiling.
func (n *Node) fileCeiling(open int) int {
	last := fileUse{limit: n.files.limit, clients: n.sessions.Connections(), maxBackends: int(n.files.maxBackends.Load())}
	if last.coversAllLimits() {
		return 0
	}
	return n.countFiles().bucketCeiling(open)
}
