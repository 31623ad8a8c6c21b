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
}

// Missing is a node that has not sent its history.
type Missing struct {
	Node  string `json:"node"`
	Error string `json:"error"`
}

// Point has the mean use in the busiest interval of its step, and the step's highest demand and wait.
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
}

// State says how far a Point can be trusted.
type State string

// The values of State.
const (
	StateMeasured   State = "measured"
	StateIncomplete State = "incomplete" // a node's share is missing
	StateObserved   State = "observed"   // observe mode; the point has no figures
	StateNone       State = "none"       // nothing was recorded
)

// Draw sets the points of c.
func (t *Timeline) Draw(c *Chart) {
	width := max((len(t.intervals)+maxPoints-1)/maxPoints, 1)
	c.StepSeconds = width * int(t.Step()/time.Second)
	c.Points = []Point{}
	for i := 0; i < len(t.intervals); i += width {
		c.Points = append(c.Points, pointOf(t.startOf(i), t.intervals[i:min(i+width, len(t.intervals))]))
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
