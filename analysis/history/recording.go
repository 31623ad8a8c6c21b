package history

import "time"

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
}

// recording accumulates the samples of the current interval.
type recording struct {
	index   int64
	seconds float32  // the time that the samples cover
	sums    interval // has means multiplied by seconds, and rounds that include the lasting turns
}

// add adds a sample that stands for the given time.
func (r *recording) add(s *Sample, covers time.Duration, lasting int, hadRequests bool) {
	v, seconds := &r.sums, float32(covers.Seconds())
	members := uint8(min(max(s.Members, 1), maxMembers))
	if v.mode == none || members < v.members { // a node that joins or leaves need not have a record of that interval
		v.members = members
	}
	v.mode, v.limit = max(v.mode, s.Mode), max(v.limit, int32(s.Limit))
	v.atLimit = v.atLimit || s.AtLimit
	r.seconds += seconds
	v.edits += seconds * float32(s.Edits)
	v.pins += seconds * float32(s.Pins)
	v.other += seconds * float32(s.Other)
	v.running += seconds * float32(s.Running)
	requests := s.Running + s.Waiting
	if hadRequests {
		requests = max(requests, 1) // they ran between two samples, and needed a connection
	}
	v.peak = max(v.peak, float32(s.Edits+s.Pins+s.Other+requests))
	v.wait = max(v.wait, float32(s.Wait.Seconds()))
	v.lasting = max(v.lasting, float32(lasting+s.Unlisted))
}

func (r *recording) addRounds(rounds [horizons]float32, unlisted int) {
	for h, round := range rounds {
		r.sums.rounds[h] = max(r.sums.rounds[h], round+float32(unlisted))
	}
}

// cell returns the interval so far. turn is its mean turn, in ticks.
func (r *recording) cell(turn float32) cell {
	v := r.sums
	if r.seconds > 0 {
		v.edits /= r.seconds
		v.pins /= r.seconds
		v.other /= r.seconds
		v.running /= r.seconds
	}
	v.work = max(v.held()+v.running-v.lasting, 0) * min(r.seconds/float32(Step.Seconds()), 1)
	v.turn = turn / float32(second)
	for h := range v.rounds {
		v.rounds[h] = max(v.rounds[h]-v.lasting, 0)
	}
	return v.encode()
}
