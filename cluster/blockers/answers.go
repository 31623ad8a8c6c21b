package blockers

import (
	"context"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
)

// AnswersTopic is the call for the answers that a process has from its servers. It includes the format's version.
const AnswersTopic = "lock-waits/1"

// answerRequest asks about one bucket. The payloads of both topics are JSON objects with bucket IDs as their keys.
type answerRequest struct {
	Waiting bool `json:"waiting"` // the caller's own clients wait, so the callee must watch the bucket too
}

// agedAnswer has an age instead of a time, because the nodes' clocks differ.
type agedAnswer struct {
	blocking.Answer
	Age time.Duration `json:"age_ns"`
}

// ServeAnswers handles AnswersTopic.
func (m *Monitor) ServeAnswers(_ context.Context, requests map[string]answerRequest) (map[string]agedAnswer, error) {
	answers := map[string]agedAnswer{}
	for _, b := range m.Buckets() {
		r, asked := requests[b.ID]
		if r.Waiting {
			b.peerWaits.Store(true)
		}
		if a := b.ownAnswer(); asked && a.ValidAt(time.Now()) {
			answers[b.ID] = agedAnswer{*a, time.Since(a.AskedAt)}
		}
	}
	return answers, nil
}

func (m *Monitor) adoptPeerAnswers(ctx context.Context, due []Bucket) {
	began, requests := time.Now(), map[string]answerRequest{}
	for _, b := range due {
		requests[b.ID] = answerRequest{Waiting: b.hasLastingQueue()}
	}
	for _, r := range m.CallAll.JSON(ctx, callTimeout, AnswersTopic, requests) {
		var answers map[string]agedAnswer
		if r.Self || r.Decode(&answers) != nil {
			continue
		}
		for _, b := range due {
			if a, found := answers[b.ID]; found {
				a.AskedAt = began.Add(-a.Age) // too early by the time of the call, which is the safe side
				b.adopt(&a.Answer)
			}
		}
	}
}
