package main

import (
	"strings"
	"testing"
)

func TestPageListsOnlyMissedGoals(t *testing.T) {
	met := goal{Text: "Latency", Value: 1.1, Bound: 1.2, Met: true}
	missed := goal{Text: "Throughput", Value: 0.76, Least: true, Bound: 0.85}
	page := func(goals ...goal) string {
		var text strings.Builder
		(&report{Goals: goals}).markdown(&text, "peer")
		return text.String()
	}
	const want = "These targets were **missed**:\n\n- Throughput: 0.76 (target >= 0.85)\n\n"
	if got := page(met, missed); !strings.Contains(got, want) {
		t.Errorf("the page lacks %q:\n%s", want, got)
	}
	if got := page(met); strings.Contains(got, "missed") {
		t.Errorf("a run that met its goals reports a miss:\n%s", got)
	}
}
