package status

import (
	"strings"

	"sluice.internal/sluice.git/cluster/fleet"
)

// classifyProblems sets the diagnosis of a node's first problem to sent, which is the only one in SHOW HEALTH. It
// derives the diagnosis of a later problem with the ledger from the texts.
func classifyProblems(all []Problem, sent Diagnosis) []Problem {
	var ledger fleet.Health
	for _, p := range all {
		if cause, found := strings.CutPrefix(p.Text, "ledger calls are failing"); found {
			ledger.Error = cause
		}
	}
	for i, p := range all {
		text, outside := strings.CutPrefix(p.Text, "not part of the fleet: ")
		state, aboutLedger := strings.CutPrefix(text, "the ledger is ")
		switch {
		case i == 0 && sent != "":
			all[i].Diagnosis = sent
		case aboutLedger:
			ledger.Ledger, _, _ = strings.Cut(state, " ")
			all[i].Diagnosis = diagnoseLedger(&ledger, outside)
		}
	}
	return all
}
