package web

import "testing"

func TestWaitHistoryKeepsTheLatestSamples(t *testing.T) {
	var h waitHistory
	for ms := range int64(1000) {
		h.add(ms)
	}
	if got := h.withCurrent(7); len(got) != maxWaitSamples+1 || got[0] != 1000-maxWaitSamples || got[maxWaitSamples-1] != 999 || got[maxWaitSamples] != 7 {
		t.Errorf("samples: %v", got)
	}
}
