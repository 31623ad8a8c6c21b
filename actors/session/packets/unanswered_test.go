package packets

import (
	"math/rand/v2"
	"testing"
)

// A simulated server answers in order, and acknowledges an attention separately or in the response
// that it aborts. Unanswered must always match its state.
func TestUnanswered(t *testing.T) {
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 4))
		u := Unanswered{}
		var sent []bool // true for an attention
		for range 50 {
			switch k := r.IntN(3); {
			case k == 0 && u.Requests() == 0: // one request at a time, except after an attention
				if !u.Add(false) {
					t.Fatal("no room")
				}
				sent = append(sent, false)
			case k == 1 && !u.Attended():
				if !u.Add(true) {
					t.Fatal("no room")
				}
				sent = append(sent, true)
			case k == 2 && len(sent) > 0:
				cut := len(sent) > 1 && !sent[0] && sent[1] && r.IntN(2) == 0
				u.Answered(sent[0] || cut)
				sent = sent[1:]
				if cut {
					sent = sent[1:]
				}
			}
			waits := false
			for _, a := range sent {
				waits = waits || a
			}
			if u.None() != (len(sent) == 0) || u.Attention() != waits || u.Attended() != (len(sent) > 0 && sent[len(sent)-1]) {
				t.Fatalf("seed %d: %+v for %v", seed, u, sent)
			}
		}
	}
}

func TestUnansweredIsBounded(t *testing.T) {
	u := Unanswered{}
	for i := range 64 {
		if !u.Add(i%2 == 1) {
			t.Fatal("no room for", i)
		}
	}
	if u.Add(false) || u.Requests() != 0 {
		t.Errorf("%+v", u)
	}
	for range 32 {
		u.Answered(true)
	}
	if !u.None() {
		t.Errorf("%+v", u)
	}
}
