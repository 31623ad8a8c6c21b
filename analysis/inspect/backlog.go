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
	// NotEmpty is how many will keep their connection after the answer, or will get no answer.
	NotEmpty int
	// Recent is how many of the others an urgent round would not have answered yet.
	Recent int
}

// answerDecay is the weight that earlier outcomes keep after a second.
const answerDecay = 0.8

// recentAnswers describes how the latest questions have ended. Each is weighted by how long it was pending, so that
// they are a sample of the questions that are pending at any time.
type recentAnswers struct {
	all, empty float64
	at         time.Time     // of the last outcome
	took       time.Duration // the duration of the last round's slowest query
}

func (r *recentAnswers) record(answered map[*Question]State, took time.Duration, now time.Time) {
	for q, state := range answered {
		r.took = took
		r.add(q, state, now)
	}
}

// add records the end of a question. One that is withdrawn while Pending counts as not empty.
func (r *recentAnswers) add(q *Question, state State, now time.Time) {
	if q.omitted {
		return
	}
	kept, weight := math.Pow(answerDecay, now.Sub(r.at).Seconds()), now.Sub(q.askedAt).Seconds()
	r.at = now
	r.all = r.all*kept + weight
	r.empty *= kept
	if state == Empty {
		r.empty += weight
	}
}

// emptyShare is 0 before the first answer.
func (r *recentAnswers) emptyShare() float64 {
	if r.all == 0 {
		return 0
	}
	return r.empty / r.all
}

// OmitFromBacklog leaves the question and its answer out of the estimate, because the caller counts the transaction.
func (q *Question) OmitFromBacklog() {
	if q == nil {
		return
	}
	q.inspector.mu.Lock()
	defer q.inspector.mu.Unlock()
	q.omitted = true
}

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
		if q.omitted {
			continue
		}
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
