package history

import (
	"math"
	"slices"
	"time"
)

// Sample is a bucket's state on one node at one time.
type Sample struct {
	At      time.Time
	Mode    Mode
	Members int // the nodes of the fleet that are alive
	Limit   int

	Edits, Pins, Other int    // connections that idle clients hold
	Running, Waiting   int    // requests with and without a connection
	Requests           uint64 // cumulative
	Wait               time.Duration
	AtLimit            bool // Wait is noticeable, and the node has no connection left

	Turns []Turn // the turns in progress; Record does not retain the slice
	// Unlisted is the part of Edits that is only an estimate, and so is not among Turns.
	Unlisted int

	// InUse and LongestWait are only for the chart. Unlike Wait, LongestWait includes paused clients.
	InUse       Use
	LongestWait time.Duration
	HasUse      bool // without it, the chart estimates both
}

// recording accumulates the samples of the current interval. The work and the rounds are those beyond the interval's
// most lasting turns, whose number is known only at its end. So it keeps them in a form that suits any number.
type recording struct {
	index   int64
	seconds float32  // the time that the samples cover
	sums    interval // has means multiplied by seconds, and only the settled rounds
	// secondsAt has the time for which each number of connections was in use, by the code of that number.
	secondsAt [math.MaxUint8 + 1]float32
	// reached has the most turns that had at least each age at the same time. No more turns had that long left to run.
	reached ages
	// rounds has room for those of a whole interval, and for the one that precedes it.
	rounds    [Step/roundInterval + 1]round
	unsettled int       // how many of rounds are in use
	use       usePeriod // has the mean multiplied by seconds
}

// next returns the recording of a later interval. It begins with the latest round, which may still be queued.
func (r *recording) next(index int64) recording {
	n := recording{index: index}
	if r.unsettled > 0 && index == r.index+1 {
		n.addRound(r.rounds[r.unsettled-1])
	}
	return n
}

// add adds a sample that stands for the given time.
func (r *recording) add(s *Sample, covers time.Duration, running *ages, hadRequests bool) {
	v, seconds := &r.sums, float32(covers.Seconds())
	members := uint8(min(max(s.Members, 1), maxMembers))
	if v.mode == none || members < v.members { // a node that joins or leaves need not have a record of that interval
		v.members = members
	}
	v.mode, v.limit = max(v.mode, s.Mode), max(v.limit, int32(s.Limit))
	v.atLimit = v.atLimit || s.AtLimit
	r.seconds += seconds
	r.addUse(s, covers, hadRequests)
	v.edits += seconds * float32(s.Edits)
	v.pins += seconds * float32(s.Pins)
	v.other += seconds * float32(s.Other)
	v.running += seconds * float32(s.Running)
	r.secondsAt[codeOf(float32(s.Edits+s.Pins+s.Other+s.Running))] += seconds
	requests := s.Running + s.Waiting
	if hadRequests {
		requests = max(requests, 1) // they ran between two samples, and needed a connection
	}
	v.peak = max(v.peak, float32(s.Edits+s.Pins+s.Other+requests))
	v.wait = max(v.wait, float32(s.Wait.Seconds()))
	older := int32(s.Unlisted)
	for age, turns := range slices.Backward(running[:]) {
		older += turns
		r.reached[age] = max(r.reached[age], older)
	}
	v.lasting = scale[codeOf(float32(r.reached[longTurn-1]))]
}

func (r *recording) addUse(s *Sample, covers time.Duration, hadRequests bool) {
	p := usePeriod{isRecorded: s.HasUse, busiest: s.InUse, mean: covers.Seconds() * float64(s.InUse.Total()), wait: s.LongestWait}
	if hadRequests && s.InUse.Total() == s.InUse.Own {
		p.busiest.Running = 1 // they ran between two samples
	}
	r.use.extend(p)
}

// useOver returns the use so far. Its mean is over at least the given time.
func (r *recording) useOver(least time.Duration) usePeriod {
	p := r.use
	p.mean /= max(float64(r.seconds), least.Seconds())
	return p
}

func (r *recording) addRound(o round) {
	if r.unsettled == len(r.rounds) { // the clock was set back
		r.sums.rounds, r.unsettled = r.highestRounds(), 0
	}
	r.rounds[r.unsettled] = o
	r.unsettled++
}

func (r *recording) highestRounds() [horizons]float32 {
	highest := r.sums.rounds
	for i := range r.unsettled {
		for h, length := range r.rounds[i].beyond(int(r.sums.lasting)) {
			highest[h] = max(highest[h], length)
		}
	}
	return highest
}

// cell returns the interval so far.
func (r *recording) cell() cell {
	v := r.sums
	if r.seconds > 0 {
		v.edits /= r.seconds
		v.pins /= r.seconds
		v.other /= r.seconds
		v.running /= r.seconds
	}
	for code, seconds := range r.secondsAt {
		v.work += max(scale[code]-v.lasting, 0) * seconds / max(r.seconds, float32(Step.Seconds()))
	}
	for _, turns := range r.reached {
		v.rest += max(float32(turns)-v.lasting, 0) / float32(longTurn)
	}
	v.rounds = r.highestRounds()
	return v.encode()
}
