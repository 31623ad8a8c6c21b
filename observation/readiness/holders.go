package readiness

import "time"

const (
	// holderWindow is the length of the average. A wave of work ends sooner, whereas pins and abandoned transactions last.
	holderWindow = time.Minute
	holderSlices = 12
	holderSlice  = holderWindow / holderSlices

	// rehearsalLength is the time until which an observation is too short to show whether a hold lasts.
	rehearsalLength = 5 * time.Minute
)

// holderAverage finds how many connections idle clients keep for longer than a wave of work. A holder is a client
// whose pin or transaction keeps its connection between requests.
//
// The caller supplies the time, and omits any in which no client is connected.
type holderAverage struct {
	count    gauge
	departed int // holders that have disconnected

	elapsed time.Duration
	slices  [holderSlices]time.Duration // a ring with the time for which connections were held in each slice
	highest time.Duration               // the highest sum of the slices
}

// advance lets time pass with the present number of holders.
func (a *holderAverage) advance(d time.Duration) {
	for d = min(d, rehearsalLength); d > 0; { // a longer time would only repeat the same average
		slice := &a.slices[a.elapsed/holderSlice%holderSlices]
		if a.elapsed%holderSlice == 0 {
			*slice = 0
		}
		step := min(d, holderSlice-a.elapsed%holderSlice)
		*slice += time.Duration(a.count.now) * step
		a.elapsed += step
		d -= step
		if a.elapsed%holderSlice == 0 {
			a.highest = max(a.highest, a.sum())
		}
	}
}

func (a *holderAverage) sum() (held time.Duration) {
	for _, slice := range a.slices {
		held += slice
	}
	return held
}

// lasting returns the highest average. In a rehearsal, it also assumes that a hold lasts unless its client has ended it.
func (a *holderAverage) lasting() int {
	average := int((a.highest + holderWindow/2) / holderWindow)
	if a.elapsed >= rehearsalLength {
		return average
	}
	return max(average, min(a.count.now+a.departed, a.count.peak))
}

// advanceHolders brings the average up to date. It must precede each change of the holders or the connected clients.
func (p *period) advanceHolders() {
	now := time.Now()
	if p.total.connected.now > 0 {
		p.holders.advance(now.Sub(p.holdersAt))
	}
	p.holdersAt = now
}

// addHolders changes the number of holders by n.
func (p *period) addHolders(n int) {
	if n != 0 {
		p.advanceHolders()
		p.holders.count.add(n)
	}
}
