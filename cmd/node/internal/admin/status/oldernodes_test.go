package status

import (
	"errors"
	"os"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/internal/wait"
)

// The descriptions are the same as in older versions, so a row without wait_type or diagnosis is what an older node
// sends.
func TestRowsOfOlderNodesGetTheSameNames(t *testing.T) {
	fill := strings.NewReplacer("%d", "12", "%q", `"all 3"`, "%v", "an error")
	for _, old := range oldWaits {
		d := old.name.Describe()
		text := d.Text
		if d.Format != "" {
			text = fill.Replace(d.Format)
		}
		if got := WaitReason(Row{"why": text}); got != old.name {
			t.Errorf("%q is %q, want %q", text, got, old.name)
		}
	}
	for _, old := range oldPooling {
		if got := PoolingDiagnosis(Row{"why": old.name.newFinding("details").text}); got != old.name {
			t.Errorf("%q, want %q", got, old.name)
		}
	}
	for want, e := range map[Diagnosis]*backend.DialError{
		noEncryption:  {Stage: backend.StagePreLogin, Err: backend.ErrNoEncryption},
		slowLogins:    {Stage: backend.StageLogin, Err: backend.ErrConnectTimeout},
		cannotConnect: {Stage: backend.StageConnect, Err: errors.New("refused")},
		"":            {Stage: backend.StageTLS, Err: backend.ErrConnectTimeout},
	} {
		if own, parsed := diagnoseServer(e), ServerDiagnosis(Row{"error": e.Error()}); own != want || parsed != want {
			t.Errorf("%v: %q and %q, want %q", e, own, parsed, want)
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
	if got := WaitReason(Row{"wait_type": "user_limit", "why": "all 3 connections are in use"}); got != wait.UserLimit {
		t.Errorf("the reason is %q", got)
	}
	if !PreventsSharing(Row{"diagnosis": "stalled", "why": "reworded"}) || PreventsSharing(Row{"diagnosis": "newer", "why": "stalled: "}) {
		t.Error("the text decides whether a pool is stalled")
	}
	if got := ProblemsOf(Row{"diagnosis": "ledger_recovering", "problems": "reworded"}); got[0].Diagnosis != ledgerRecovering {
		t.Errorf("the problems are %v", got)
	}
}

func TestDiagnosesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../../../docs/reference/console.md")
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
