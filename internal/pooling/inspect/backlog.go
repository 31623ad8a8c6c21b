package inspect

import (
	"math"
	"time"
)

// Backlog estimates how many of the transactions that await an inspection would hold a connection in a full pool,
// where rounds are urgent. In a pool with room, they wait much longer for a routine round.
type Backlog struct {
	// Stuck means that no answers can be expected, so that every such transaction keeps its connection.
	Stuck bool
	// NotEmpty is how many will keep their connection after the answer.
	NotEmpty int
	// Recent is how many of the others an urgent round would not have answered yet.
	Recent int
}

// answerDecay is the weight that earlier answers keep at each round with new ones.
const answerDecay = 0.8

// recentAnswers describes the last few rounds. A round answers all pending questions, so its answers are a sample of them.
type recentAnswers struct {
	all, empty float64
	took       time.Duration // the duration of the last round's slowest query
}

func (r *recentAnswers) record(answered map[*Question]State, took time.Duration) {
	if len(answered) == 0 {
		return
	}
	r.took = took
	r.all *= answerDecay
	r.empty *= answerDecay
	for _, state := range answered {
		r.all++
		if state == Empty {
			r.empty++
		}
	}
}

// emptyShare is 0 before the first answer.
func (r *recentAnswers) emptyShare() float64 { return r.empty / max(r.all, 1) }

// Backlog returns the current estimate. It visits only the pending questions.
func (in *Inspector) Backlog(now time.Time) Backlog {
	if !in.Enabled() || in.checkPreconditions() != nil {
		return Backlog{Stuck: true}
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.problem != nil {
		return Backlog{Stuck: true}
	}
	urgentWait := (pauseFactor + 1) * in.recent.took
	var missed, fresh, recent int
	for q := range in.pending {
		if q.misses > 0 {
			missed++
			continue
		}
		fresh++
		if now.Sub(q.askedAt) < urgentWait {
			recent++
		}
	}
	empty := in.recent.emptyShare()
	return Backlog{NotEmpty: missed + int(math.Round(float64(fresh)*(1-empty))), Recent: int(math.Round(float64(recent) * empty))}
}
