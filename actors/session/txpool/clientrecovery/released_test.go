package clientrecovery

import (
	"os"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// Each file holds a driver's recovery data, as sealed by an earlier release with the keys of the
// test helper begin. That of 0.20.0 has only a login response, in layout 2. Never regenerate these files.
func TestReleasedSessionIsRecovered(t *testing.T) {
	for _, release := range []string{"0.3.1", "0.4.0", "0.5.0", "0.20.0"} {
		t.Run(release, func(t *testing.T) { recoverFile(t, "testdata/"+release+"/recovery.bin") })
	}
}

func recoverFile(t *testing.T, path string) {
	brought, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var state statement.State
	s, answer, _, err := begin(t, brought, &state)
	if err != nil {
		t.Fatal(err)
	}
	got := &state.Settings
	noCount, _ := got.Flag(statement.NoCount)
	if answer.Database != "app2" || got.Language() != "Deutsch" || got.ContextInfo() != "0xAB01" || !noCount {
		t.Errorf("the session is in %q with %+v", answer.Database, *got)
	}
	// Drivers ignore an update unless its sequence number follows the previous number, which was 1.
	token, err := tds.DecodeSessionState(s.AppendUpdate(nil, true, got, &defaults)[5:])
	if err != nil || token.SeqNo != 2 {
		t.Errorf("the next update is %+v, %v", token, err)
	}
}
