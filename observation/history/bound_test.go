package history

import (
	"math/rand/v2"
	"testing"
	"time"
)

// latePins returns programs that begin to hold a connection within a short time, and keep it for a while.
func latePins(r *rand.Rand) [][]job {
	programs := make([][]job, 3+r.IntN(40))
	at, spread := logUniform(r, 10*time.Second, time.Minute), logUniform(r, 10*ms, 10*time.Second)
	length := logUniform(r, 11*time.Second, time.Minute)
	for i := range programs {
		programs[i] = []job{{at: at + time.Duration(r.Int64N(int64(spread))), length: length, isEdit: true}}
	}
	return programs
}

// plainWave returns programs that send the same requests at about the same time. They may be slow queries.
func plainWave(r *rand.Rand) [][]job {
	programs := wave(5+r.IntN(120), 1+r.IntN(2)*r.IntN(4), logUniform(r, 200*ms, 15*time.Second))
	at, spread := logUniform(r, 10*time.Second, time.Minute), logUniform(r, ms, 8*time.Second)
	for _, jobs := range programs {
		jobs[0].at = at + time.Duration(r.Int64N(int64(spread)))
		for j := 1; j < len(jobs); j++ {
			jobs[j].at = 0
		}
	}
	return programs
}

// sampledExactly returns a load whose turns last for whole samples, so that its history has no sampling error.
func sampledExactly(r *rand.Rand) (programs [][]job) {
	groups := []func(*rand.Rand) [][]job{plainWave, plainWave, latePins, randomGroup}
	for range 1 + r.IntN(3) {
		programs = append(programs, groups[r.IntN(len(groups))](r)...)
	}
	for _, jobs := range programs {
		for j := range jobs {
			jobs[j].length = max(jobs[j].length.Round(tickLength), tickLength)
		}
	}
	return programs
}

// An unsafe wait need only be predicted as unsafe.
func TestPredictionBoundsTheWaitAtAnyPhase(t *testing.T) {
	seeds := 1500
	if testing.Short() {
		seeds = 100
	}
	for seed := range seeds {
		r := rand.New(rand.NewPCG(uint64(seed), 1))
		programs, nodes := sampledExactly(r), 1+2*(seed%2)
		days, end := measure(programs, nodes, dawn.Add(time.Duration(r.Int64N(int64(4*Step)))))
		fine, coarse := merge(days, 1, end), merge(days, 4, end)
		for limit := fine.Coverage(Pooled).Peak; limit > 0; limit -= 1 + limit/10 {
			_, wait := simulate(programs, limit)
			for _, timeline := range []*Timeline{fine, coarse} {
				if p := timeline.Predict(Pooled, Pool{Limit: limit, Nodes: nodes}); p.Length <= safeWait && p.Length < wait-tickLength {
					t.Errorf("seed %d, %d nodes, steps of %v, limit %d: the wait is %v instead of %v", seed, nodes, timeline.Step(), limit, wait, p.Length)
				}
			}
			if wait > safeWait {
				break
			}
		}
	}
}
