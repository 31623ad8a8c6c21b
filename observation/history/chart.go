package history

import (
	"math"
	"time"
)

// maxPoints is the size of a Chart: a point for every five minutes of a day.
const maxPoints = 288

// Chart is a bucket's day in the whole fleet, for drawing.
type Chart struct {
	Bucket      string    `json:"bucket"`
	Time        time.Time `json:"time"`
	StepSeconds int       `json:"step_seconds"`
	Nodes       []string  `json:"nodes"` // the nodes that have responded
	Missing     []Missing `json:"missing_nodes,omitempty"`
	Points      []Point   `json:"points"` // oldest first, and evenly spaced
	// Starts lists the nodes whose history began within the day.
	Starts []NodeStart `json:"starts,omitempty"`
	// IsUpgrading means that a node has several processes, so the latest intervals lack the use of the previous ones.
	IsUpgrading bool `json:"upgrading,omitempty"`
}

// NodeStart is when a node's history began.
type NodeStart struct {
	Node string `json:"node"`
	Start
}

// AddStart lists the start of a node's series, unless its history covers the whole day before c.Time.
func (c *Chart) AddStart(node string, s Start) {
	if !s.At.IsZero() && c.Time.Sub(s.At) < Length {
		c.Starts = append(c.Starts, NodeStart{node, s})
	}
}

// Missing is a node that has not sent its history.
type Missing struct {
	Node  string `json:"node"`
	Error string `json:"error"`
}

// Point describes one step. The page draws InUse. Edits, Pins, Other and Running are the mean need in the step's busiest
// interval, and Peak is its highest demand.
type Point struct {
	Time        time.Time `json:"time"` // the start of the step
	Edits       int       `json:"open_edits"`
	Pins        int       `json:"pins"`
	Other       int       `json:"other_holds"`
	Running     float64   `json:"running_requests"`
	Peak        int       `json:"peak"`
	LongestWait float64   `json:"longest_wait_seconds"`
	Limit       int       `json:"limit"`
	State       State     `json:"state"`
	// InUse has the connections at the step's busiest moment. It is nil if they are unknown.
	InUse       *Use    `json:"in_use,omitempty"`
	MeanInUse   float64 `json:"mean_in_use,omitempty"` // over the whole step
	IsEstimated bool    `json:"estimated,omitempty"`   // a node has not recorded InUse itself
}

// State says how far a Point can be trusted.
type State string

// The values of State.
const (
	StateMeasured   State = "measured"
	StateIncomplete State = "incomplete" // a node's share is missing
	StateObserved   State = "observed"   // observe mode; the point has no figures of need
	StateNone       State = "none"       // nothing was recorded
)

// Draw sets the points of c.
func (t *Timeline) Draw(c *Chart) {
	width := max((len(t.intervals)+maxPoints-1)/maxPoints, 1)
	c.StepSeconds = width * int(t.Step()/time.Second)
	c.Points = []Point{}
	for i := 0; i < len(t.intervals); i += width {
		end := min(i+width, len(t.intervals))
		p := pointOf(t.startOf(i), t.intervals[i:end])
		t.drawUse(&p, i, end)
		c.Points = append(c.Points, p)
	}
}

// drawUse adds the use in the intervals from first to before end.
func (t *Timeline) drawUse(p *Point, first, end int) {
	var whole usePeriod
	recorded := 0
	for index := int64(first) * t.steps; index < int64(end)*t.steps; index++ {
		var sum usePeriod
		for i := range t.series {
			sum.add(t.series[i].useAt(t.first + index))
		}
		if !sum.isRecorded {
			continue
		}
		recorded++
		// The nodes' busiest moments need not coincide. Only a lowered limit is really exceeded, and then by the mean too.
		limit := int(t.intervals[index/t.steps].limit)
		sum.busiest.reduceTo(max(limit, int(math.Round(sum.mean))))
		if sum.busiest.Total() >= whole.busiest.Total() {
			p.Limit = limit
		}
		whole.extend(sum)
	}
	if whole.isRecorded {
		p.InUse, p.IsEstimated = &whole.busiest, whole.isEstimated
		p.MeanInUse = tenths(float32(min(whole.mean/float64(recorded), float64(whole.busiest.Total()))))
		p.LongestWait = whole.wait.Round(time.Millisecond).Seconds()
	}
}

func pointOf(start time.Time, intervals []interval) Point {
	p := Point{Time: start, State: StateNone}
	var busiest *interval
	isIncomplete := false
	for i := range intervals {
		v := &intervals[i]
		if v.mode == Observed {
			p.State = StateObserved
		}
		if v.mode == none || v.mode == Observed {
			continue
		}
		if busiest == nil || v.held()+v.running > busiest.held()+busiest.running {
			busiest = v
		}
		p.Peak, p.LongestWait = max(p.Peak, int(v.peak)), max(p.LongestWait, tenths(v.wait))
		isIncomplete = isIncomplete || v.isIncomplete()
	}
	if busiest == nil {
		return p
	}
	p.Edits = int(busiest.edits)
	p.Pins = int(busiest.pins)
	p.Other = int(busiest.other)
	p.Running = tenths(busiest.running)
	p.Limit = int(busiest.limit)
	p.State = StateMeasured
	if isIncomplete {
		p.State = StateIncomplete
	}
	return p
}

func tenths(x float32) float64 { return math.Round(10*float64(x)) / 10 }
