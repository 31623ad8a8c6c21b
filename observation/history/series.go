package history

import "time"

// Series is a node's history of one bucket, as nodes and processes exchange it.
type Series struct {
	First int64  `json:"first"` // the first interval, counted from 1970; a multiple of Steps
	Steps int    `json:"steps"` // the intervals in each cell; a power of two
	Cells []byte `json:"cells"`
	Start Start  `json:"start,omitzero"`
	// Use is optional. Release 0.20.0 neither sends nor reads it.
	Use UseSeries `json:"use,omitzero"`
}

const (
	// fleetCells is how many cells all nodes together send for one report, so that it takes well under a second.
	fleetCells = 600_000
	maxSteps   = 256
)

// StepsFor returns how many intervals each cell must cover, if each of the nodes has that many intervals to send.
func StepsFor(intervals, nodes int) int {
	steps := 1
	for steps < maxSteps && intervals*nodes > fleetCells*steps {
		steps *= 2
	}
	return steps
}

// newSeries returns an empty series that covers the intervals from first to last.
func newSeries(first, last int64, steps int) Series {
	first -= first % int64(steps)
	return Series{First: first, Steps: steps, Cells: make([]byte, ((last-first)/int64(steps)+1)*cellSize)}
}

func (s *Series) len() int64 { return int64(len(s.Cells) / cellSize) }

// end returns the first interval after the series.
func (s *Series) end() int64 { return s.First + s.len()*int64(s.Steps) }

// at returns the cell that covers an interval.
func (s *Series) at(index int64) *cell {
	return (*cell)(s.Cells[(index-s.First)/int64(s.Steps)*cellSize:])
}

func (s *Series) isValid() bool {
	const maxFirst = 1 << 40
	switch {
	case s.Steps < 1 || s.Steps > maxSteps || s.Steps&(s.Steps-1) != 0:
	case s.First < 0 || s.First > maxFirst || s.First%int64(s.Steps) != 0:
	case len(s.Cells)%cellSize != 0 || s.len() > dayIntervals+1:
	default:
		return true
	}
	return false
}

// Timeline is the history of one bucket in the whole fleet.
type Timeline struct {
	first     int64
	steps     int64
	intervals []interval
	nodes     [][]cell // each node's part of the intervals
	series    []Series // what the nodes have sent
}

// Merge adds up the nodes' series for the day before now. It omits a malformed series, so its node counts as missing.
func Merge(all []Series, now time.Time) *Timeline {
	t := &Timeline{steps: 1}
	last := indexOf(now)
	first := last + 1
	var valid []Series
	for _, s := range all {
		if s.isValid() && s.len() > 0 && s.end() > last-dayIntervals {
			valid = append(valid, s)
			t.steps, first = max(t.steps, int64(s.Steps)), min(first, s.First)
		}
	}
	if first > last {
		return t
	}
	first = max(first, last-dayIntervals+1)
	t.first = first - first%t.steps
	t.intervals = make([]interval, (last-t.first)/t.steps+1)
	for i := range valid {
		t.add(&valid[i])
	}
	for len(t.intervals) > 0 && t.intervals[len(t.intervals)-1].isIncomplete() && t.startOf(len(t.intervals)-1).Add(Step).After(now) {
		t.intervals = t.intervals[:len(t.intervals)-1] // it has only just begun, and not on every node
	}
	t.series = valid
	t.judgeStart(valid, now)
	return t
}

func (t *Timeline) add(s *Series) {
	cells := make([]cell, len(t.intervals))
	t.nodes = append(t.nodes, cells)
	for i := range cells {
		c := &cells[i]
		from := t.first + int64(i)*t.steps
		for index := max(from, s.First); index < min(from+t.steps, s.end()); index += int64(s.Steps) {
			c.extend(s.at(index))
		}
		if c.mode() != none {
			v := c.decode()
			t.intervals[i].add(&v)
		}
	}
}

func (t *Timeline) startOf(i int) time.Time { return startOf(t.first + int64(i)*t.steps) }

// Step returns the resolution of the timeline. If it exceeds the constant Step, predictions are only upper bounds.
func (t *Timeline) Step() time.Duration { return time.Duration(t.steps) * Step }

// isIncomplete reports whether a node that was in the fleet has no record of the interval.
func (v *interval) isIncomplete() bool { return v.answers < v.members }
