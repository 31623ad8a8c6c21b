package status

import (
	"errors"
	"os"
	"strings"
	"testing"

	"sluice.internal/sluice.git/backend"
)

func TestErrorsAreDiagnosed(t *testing.T) {
	for want, e := range map[Diagnosis]*backend.DialError{
		noEncryption:  {Stage: backend.StagePreLogin, Err: backend.ErrNoEncryption},
		slowLogins:    {Stage: backend.StageLogin, Err: backend.ErrConnectTimeout},
		cannotConnect: {Stage: backend.StageConnect, Err: errors.New("refused")},
		"":            {Stage: backend.StageTLS, Err: backend.ErrConnectTimeout},
	} {
		if got := diagnoseServer(e); got != want {
			t.Errorf("%v: %q, want %q", e, got, want)
		}
	}
	for want, problems := range map[Diagnosis][]string{
		ledgerUnreachable:   {"the ledger is unreachable"},
		ledgerNeededToJoin:  {"not part of the fleet: the ledger is unknown"},
		ledgerRecovering:    {"not part of the fleet: the ledger is recovering (up to 1s at a fleet's first start)"},
		ledgerLoginRejected: {"the ledger is unreachable", "ledger calls are failing: NOAUTH"},
		"":                  {"starting"},
	} {
		if got := ProblemsOf(Row{"problems": JoinList(problems)})[0].Diagnosis; got != want {
			t.Errorf("%q is %q, want %q", problems, got, want)
		}
	}
}

func TestNamesOverrideTexts(t *testing.T) {
	if !PreventsSharing(Row{"diagnosis": "stalled", "why": "reworded"}) || PreventsSharing(Row{"diagnosis": "newer", "why": "stalled: "}) {
		t.Error("the text decides whether a pool is stalled")
	}
	if got := ProblemsOf(Row{"diagnosis": "ledger_recovering", "problems": "reworded"}); got[0].Diagnosis != ledgerRecovering {
		t.Errorf("the problems are %v", got)
	}
}

func TestDiagnosesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/console.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range []map[Diagnosis]string{headings, remedies} {
		for name := range group {
			if !strings.Contains(string(page), "`"+string(name)+"`") {
				t.Errorf("console.md lacks %s", name)
			}
		}
	}
}
