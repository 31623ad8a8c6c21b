package readiness

import (
	"math/bits"
	"slices"
	"time"
)

// Reuse predicts how many server logins a pool of any size would need. A full pool replaces the
// connection that was unused longest. So a checkout needs a login if at least as many other pool keys
// as there are connections were used since the last checkout with its key.
type Reuse struct {
	// ByDatabase uses the login and the database as the pool key. ByLogin uses only the login, as with
	// pool.share_databases.
	ByDatabase Distances `json:"by_database,omitempty"`
	ByLogin    Distances `json:"by_login,omitempty"`
	// ByHost is like ByLogin, but adds the host to the key of each client that needs its own host name.
	ByHost Distances `json:"by_host,omitempty"`
	// PeakRate is the number of checkouts per second in the busiest minute.
	PeakRate float64 `json:"peak_checkouts_per_second"`
}

func (r *Reuse) add(o Reuse) {
	r.ByDatabase.merge(o.ByDatabase)
	r.ByLogin.merge(o.ByLogin)
	r.ByHost.merge(o.ByHost)
	r.PeakRate += o.PeakRate
}

// Distances counts checkouts by their distance: the number of other pool keys that were used since the
// last checkout with the same key. It is a histogram, indexed by binOf.
type Distances []int64

// binOf gives each distance below 32 its own bin, and each doubling after that 16 bins.
func binOf(distance int) int {
	shift := max(bits.Len(uint(distance))-5, 0)
	return 16*shift + distance>>shift
}

func (d *Distances) merge(o Distances) {
	for bin, checkouts := range o {
		addToBin(d, bin, checkouts)
	}
}

// LoginShare returns the fraction of checkouts that need a login on a node with that many connections.
func (d Distances) LoginShare(connections int) float64 {
	lastHit := binOf(min(max(connections, 1), maxPools) - 1)
	var all, logins int64
	for bin, checkouts := range d {
		all += checkouts
		if bin > lastHit {
			logins += checkouts
		}
	}
	return float64(logins) / float64(max(all, 1))
}

// recentKeys collects Distances.
type recentKeys struct {
	keys      []uint64 // at most maxPools hashes, the most recently used first
	distances Distances
}

// recordUse counts a checkout at its key's distance. A key's first use is not counted, because it needs
// a login in a pool of any size. Once the list is full, an unknown key is assumed to have been dropped
// from the list, and counts at the distance maxPools.
func (r *recentKeys) recordUse(key uint64) {
	at := slices.Index(r.keys, key)
	switch {
	case at >= 0:
		addToBin(&r.distances, binOf(at), 1)
	case len(r.keys) < maxPools:
		at = len(r.keys)
		r.keys = append(r.keys, key)
	default:
		at = maxPools - 1
		addToBin(&r.distances, binOf(maxPools), 1)
	}
	copy(r.keys[1:], r.keys[:at])
	r.keys[0] = key
}

// reuseCollector collects a Reuse.
type reuseCollector struct {
	byDatabase, byLogin recentKeys
	byHost              recentKeys
	minuteStart         time.Duration // the start of the current minute, within the period
	checkouts           gauge         // of that minute
}

// recordCheckout records a checkout. age is the time since the recording period began.
func (r *reuseCollector) recordCheckout(key poolKeyHashes, ownHostName bool, age time.Duration) {
	r.byDatabase.recordUse(key.database)
	r.byLogin.recordUse(key.user)
	if ownHostName {
		r.byHost.recordUse(key.host)
	} else {
		r.byHost.recordUse(key.user)
	}
	if minute := age.Truncate(time.Minute); minute != r.minuteStart {
		r.minuteStart = minute
		r.checkouts.now = 0
	}
	r.checkouts.add(1)
}

func (r *reuseCollector) snapshot(age time.Duration) Reuse {
	return Reuse{
		ByDatabase: slices.Clone(r.byDatabase.distances), ByLogin: slices.Clone(r.byLogin.distances), ByHost: slices.Clone(r.byHost.distances),
		PeakRate: float64(r.checkouts.peak) / min(max(age, time.Second), time.Minute).Seconds(),
	}
}
