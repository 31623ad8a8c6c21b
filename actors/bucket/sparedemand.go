package bucket

import (
	"cmp"
	"math"
	"slices"
	"time"

	"sluice.internal/sluice.git/backend"
)

const (
	// spareLifetime is the age at which a tick closes an unused spare. SQL Server does not document
	// how long it waits for LOGIN7. Drivers allow 15 seconds for a whole login (MS-TDS 3.2.2).
	spareLifetime = 4 * time.Second
	// maxReplacementGap is the longest mean time between replacements at which spares are opened. With random
	// arrivals, about one spare in 100 then expires.
	maxReplacementGap = time.Second
	// A pool has at most maxSpares, and at most one for every slotsPerSpare slots.
	maxSpares     = 32
	slotsPerSpare = 4

	// The server may log an abandoned handshake as an error. So each replacement earns one credit, an
	// abandoned handshake costs abandonCost, and spares are opened only with at least minCredit.
	abandonCost = 100
	minCredit   = 32
	maxCredit   = 1000

	// maxExtraLoginRatio is the fraction by which spares may raise the number of logins. A spare takes the
	// place of an idle connection, which might have been used again.
	maxExtraLoginRatio = 0.01
	// evictionSampleSize is the number of closed connections from which that fraction is estimated.
	evictionSampleSize = 8
)

// spareDemand decides how many spares a pool should have, from its recent replacements for pool keys that
// had no connection.
type spareDemand struct {
	lastReplacement   time.Time     // when a request last found no connection for its pool key
	meanGap           time.Duration // moving average of the time between replacements
	meanHandshakeTime time.Duration // moving average of the duration of a spare's handshake
	credit            int

	evicted []eviction // at most evictionSampleSize of the latest, oldest first
	// Both counts decay. A near miss is a replacement that one of the evicted connections would have avoided.
	replacements, nearMisses float64
}

// eviction describes a connection that was closed to make room.
type eviction struct {
	key        backend.Key
	negotiated negotiation
}

func (d *spareDemand) recordEviction(c *backend.Conn) {
	if len(d.evicted) == evictionSampleSize {
		d.evicted = slices.Delete(d.evicted, 0, 1)
	}
	d.evicted = append(d.evicted, eviction{c.Key, negotiatedBy(c)})
}

func (d *spareDemand) recordReplacement(r *Request, now time.Time) {
	if gap := now.Sub(d.lastReplacement); gap >= spareLifetime {
		d.meanGap = spareLifetime
	} else {
		d.meanGap += (gap - d.meanGap) / 8
	}
	d.lastReplacement = now
	d.credit = min(d.credit+1, maxCredit)

	const decay = 1 - 1.0/256
	d.replacements = d.replacements*decay + 1
	d.nearMisses *= decay
	if slices.ContainsFunc(d.evicted, func(e eviction) bool { return equivalent(&e.key, e.negotiated, r) }) {
		d.nearMisses++
	}
}

func (d *spareDemand) recordHandshake(took time.Duration) {
	d.meanHandshakeTime = cmp.Or(d.meanHandshakeTime, took)
	d.meanHandshakeTime += (took - d.meanHandshakeTime) / 8
}

func (d *spareDemand) recordAbandoned() { d.credit -= abandonCost }

// targetCount returns the number of spares for a pool of the given size, including those in preparation.
func (d *spareDemand) targetCount(limit int) int {
	if d.credit < minCredit || d.meanGap > maxReplacementGap {
		return 0
	}
	gap := max(d.meanGap, time.Microsecond).Seconds()
	// The mean number of spares in preparation. The factor adds one round trip for the close to the handshake's four.
	preparing := 1.25 * d.meanHandshakeTime.Seconds() / gap
	// Allow for handshakes that take twice as long, and for four standard deviations of the arrivals.
	needed := 1.5 + 2*preparing + 4*math.Sqrt(preparing)
	usedInTime := spareLifetime.Seconds() / 2 / gap
	affordable := maxExtraLoginRatio * evictionSampleSize * d.replacements / max(d.nearMisses, 1)
	return min(int(min(needed, usedInTime, affordable)), limit/slotsPerSpare, maxSpares)
}
