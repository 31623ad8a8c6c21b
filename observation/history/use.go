package history

import (
	"encoding/binary"
	"math"
	"time"
)

// The chart draws the connections that were in use. The prediction's cells cannot supply them: they have rounded means
// of what the clients would need in a full pool.

// Use is the connections that are in use at one moment, by their purpose.
type Use struct {
	Sessions     int `json:"session_pooling"`
	Pins         int `json:"pinned"`
	Transactions int `json:"idle_in_transaction"`
	NextRequest  int `json:"held_for_next_request"`
	Running      int `json:"running"`
	Own          int `json:"own"` // the node's queries, and what else is not available to clients
}

// useParts is the number of fields of Use.
const useParts = 6

// parts returns the fields, the most volatile first. Their order is part of the format of a UseSeries.
func (u *Use) parts() [useParts]*int {
	return [...]*int{&u.Running, &u.NextRequest, &u.Own, &u.Transactions, &u.Sessions, &u.Pins}
}

// Total returns the number of all connections.
func (u Use) Total() (total int) {
	for _, n := range u.parts() {
		total += *n
	}
	return total
}

// reduceTo lowers the total to at most ceiling.
func (u *Use) reduceTo(ceiling int) {
	for _, n := range u.parts() {
		*n -= min(max(u.Total()-ceiling, 0), *n)
	}
}

// usePeriod describes the use in a period. Its zero value means that nothing was recorded.
type usePeriod struct {
	isRecorded  bool
	isEstimated bool // it was derived from a cell
	busiest     Use
	mean        float64 // of the total
	wait        time.Duration
}

// extend makes p cover a later period too. Of equally busy moments it keeps the latest, which shows what lasted. It adds
// the means, so the caller must divide the result.
func (p *usePeriod) extend(o usePeriod) {
	switch {
	case !o.isRecorded:
	case !p.isRecorded:
		*p = o
	default:
		if o.busiest.Total() >= p.busiest.Total() {
			p.busiest, p.isEstimated = o.busiest, o.isEstimated
		}
		p.mean += o.mean
		p.wait = max(p.wait, o.wait)
	}
}

// add adds the use of another process or node in the same interval. Their busiest moments may differ, so the sum is an
// upper bound.
func (p *usePeriod) add(o usePeriod) {
	p.isRecorded, p.isEstimated = p.isRecorded || o.isRecorded, p.isEstimated || o.isEstimated
	theirs := o.busiest.parts()
	for i, n := range p.busiest.parts() {
		*n += *theirs[i]
	}
	p.mean += o.mean
	p.wait = max(p.wait, o.wait)
}

// estimateUse derives the use from a cell. Release 0.20.0 sends only cells, and so does a bridged gap.
func estimateUse(c *cell) usePeriod {
	v := c.decode()
	if v.mode == none || v.mode == Observed {
		return usePeriod{}
	}
	u := Use{Pins: int(v.pins), Transactions: int(v.edits), NextRequest: int(v.other), Running: max(int(v.peak-v.held()), 0)}
	if v.mode == Unpooled {
		u.Sessions, u.NextRequest = u.NextRequest, 0
	}
	mean := min(float64(v.held()+v.running), float64(v.limit)) // the cell's figures are rounded up
	return usePeriod{isRecorded: true, isEstimated: true, busiest: u, mean: mean, wait: time.Duration(float64(v.wait) * float64(time.Second))}
}

// The layout of a stored usePeriod. Numbers are big-endian.
const (
	atMean    = 2 * useParts // each part has two bytes before it; the mean has four, in hundredths
	atUseWait = atMean + 4   // four bytes: two flags, and then milliseconds
	useSize   = atUseWait + 4

	recordedBit  = 1 << 31
	estimatedBit = 1 << 30
	maxWaitMS    = estimatedBit - 1
)

func (p *usePeriod) encode(dst []byte) {
	for i, n := range p.busiest.parts() {
		binary.BigEndian.PutUint16(dst[2*i:], uint16(min(*n, math.MaxUint16)))
	}
	binary.BigEndian.PutUint32(dst[atMean:], uint32(min(math.Round(100*p.mean), math.MaxUint32)))
	word := uint32(min(p.wait.Milliseconds(), maxWaitMS)) | recordedBit
	if p.isEstimated {
		word |= estimatedBit
	}
	binary.BigEndian.PutUint32(dst[atUseWait:], word)
}

func decodeUse(src []byte) (p usePeriod) {
	word := binary.BigEndian.Uint32(src[atUseWait:])
	if word&recordedBit == 0 {
		return p
	}
	p.isRecorded, p.isEstimated = true, word&estimatedBit != 0
	p.wait = time.Duration(word&maxWaitMS) * time.Millisecond
	p.mean = float64(binary.BigEndian.Uint32(src[atMean:])) / 100
	for i, n := range p.busiest.parts() {
		*n = int(binary.BigEndian.Uint16(src[2*i:]))
	}
	return p
}
