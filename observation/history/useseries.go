package history

import "slices"

// UseSeries has a node's use of one bucket in consecutive intervals, for at most a day.
type UseSeries struct {
	First   int64  `json:"first"` // the first interval, counted from 1970
	Periods []byte `json:"periods"`
}

func (s *UseSeries) end() int64 { return s.First + int64(len(s.Periods)/useSize) }

// at returns the use in an interval. s may have come from another node, so it accepts any index.
func (s *UseSeries) at(index int64) usePeriod {
	if s.First < 0 || index < s.First || index >= s.end() {
		return usePeriod{}
	}
	return decodeUse(s.Periods[(index-s.First)*useSize:])
}

// add adds p to an interval. It keeps the given number of intervals, up to the latest.
func (s *UseSeries) add(index int64, p usePeriod, keep int64) {
	if !p.isRecorded || index < s.end()-keep {
		return
	}
	if len(s.Periods) == 0 {
		s.First = index
	}
	end := max(s.end(), index+1)
	s.span(max(min(s.First, index), end-keep), end, keep)
	p.add(s.at(index))
	p.encode(s.Periods[(index-s.First)*useSize:])
}

// span makes s cover the intervals from first to before end. Its memory grows with its length, up to most intervals.
func (s *UseSeries) span(first, end, most int64) {
	kept := s.Periods[min(max(first-s.First, 0)*useSize, int64(len(s.Periods))):]
	at, size := max(s.First-first, 0)*useSize, (end-first)*useSize
	periods := s.Periods
	if int64(cap(periods)) < size {
		periods = make([]byte, 0, min(2*size, most*useSize))
	}
	periods = periods[:size]
	copy(periods[at:], kept)
	clear(periods[:at])
	clear(periods[at+int64(len(kept)):])
	s.First, s.Periods = first, periods
}

func (s *UseSeries) clone() UseSeries { return UseSeries{s.First, slices.Clone(s.Periods)} }

// useAt returns the use in an interval: the recorded one, or else an estimate.
func (s *Series) useAt(index int64) usePeriod {
	if index < s.First || index >= s.end() {
		return usePeriod{}
	}
	if p := s.Use.at(index); p.isRecorded {
		return p
	}
	return estimateUse(s.at(index))
}
