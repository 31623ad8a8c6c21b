package sandbox

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// reportedStates lists the states in a response, and marks the unrecoverable ones.
func reportedStates(t *testing.T, ts []token) string {
	t.Helper()
	var out []string
	for i, tk := range ts {
		if tk.kind != tds.TokenSessionState {
			continue
		}
		if i != len(ts)-2 {
			t.Errorf("the state is not right before the end: %v", ts)
		}
		s, err := tds.DecodeSessionState(tk.body)
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range s.States {
			mark := ""
			if !s.Recoverable {
				mark = "!"
			}
			out = append(out, fmt.Sprintf("%s%d", mark, v.ID))
		}
	}
	return strings.Join(out, " ")
}

func TestSessionRecovery(t *testing.T) {
	s := start(t, Options{})
	c := connect(t, s, tds.Login7{Features: []tds.Feature{{ID: tds.FeatureSessionRecovery}}})
	for _, step := range []struct{ sql, want string }{
		{"SELECT 1", ""},
		{"SET NOCOUNT ON SET LOCK_TIMEOUT 5", "0 5"},
		{"SET NOCOUNT ON", ""},
		{"BEGIN TRAN SET DATEFIRST 3", "!8"}, // a token cannot mix recoverable and unrecoverable states
		{"SELECT 1", "2"},
		{"COMMIT", "8"},
		{"CREATE TABLE #t (a int)", "!8"},
		{"BEGIN TRAN COMMIT", ""},
		{"DROP TABLE #t", "8"},
		{"EXEC sp_getapplock 'r', 'Exclusive', 'Session'", "!8"},
		{"EXEC sp_releaseapplock 'r', 'Session'", "8"},
		{"SET TRANSACTION ISOLATION LEVEL SERIALIZABLE SELECT 1", "7"},
		{"SET CONTEXT_INFO 0x0102", "11"},
		{"SELECT 1/0", ""},
	} {
		if got := reportedStates(t, c.batch(step.sql)); got != step.want {
			t.Errorf("%s: told %q, want %q", step.sql, got, step.want)
		}
	}
	c.batch("CREATE TABLE #t (a int)")
	c.sendBatch("SELECT 1", tds.StatusReset)
	if got := reportedStates(t, c.readResponse()); got != "7" { // this state survives a reset
		t.Errorf("after a reset: %q", got)
	}
	call := c.call(rpc("sp_executesql", 0, param("", nvType, "SET CONTEXT_INFO 0x01")))
	if got := reportedStates(t, call); got != "11" {
		t.Errorf("by an RPC: %q, %v", got, call)
	}
}

// A disconnected client recovers its session on a new connection, and a reset then restores the
// login state.
func TestSessionIsBroughtAlong(t *testing.T) {
	s := start(t, Options{Databases: []string{"app1", "app2"}})
	const set = "USE app2 SET LANGUAGE Deutsch SET NOCOUNT ON SET LOCK_TIMEOUT 5 SET DATEFIRST 3 SET CONTEXT_INFO 0x0102 SET TRANSACTION ISOLATION LEVEL SERIALIZABLE"
	const ask = "SELECT CONCAT(DB_NAME(), ' ', @@LANGUAGE, ' ', @@OPTIONS & 512, ' ', @@LOCK_TIMEOUT, ' ', @@DATEFIRST, ' ', CONVERT(varchar(6), CONTEXT_INFO(), 1))"
	seen := func(c *client) string { return fmt.Sprint(find(c.batch(ask), tds.TokenRow).row) }
	feature := tds.Feature{ID: tds.FeatureSessionRecovery}
	c := connect(t, s, tds.Login7{Database: "app1", Features: []tds.Feature{feature}})
	fresh := seen(c)
	d := tds.RecoveryData{Initial: tds.RecoveryRecord{Database: "app1", Language: "us_english"}, Current: tds.RecoveryRecord{Database: "app2", Language: "Deutsch"}}
	state, err := tds.DecodeSessionState(find(c.batch(set), tds.TokenSessionState).body)
	if err != nil {
		t.Fatal(err)
	}
	d.Current.States = state.States
	before := seen(c)
	feature.Data = d.Append(nil)
	again := connect(t, s, tds.Login7{Database: "app1", Features: []tds.Feature{feature}})
	if got := seen(again); got != before {
		t.Errorf("%q became %q", before, got)
	}
	again.sendBatch("SELECT 1", tds.StatusReset)
	again.readResponse()
	if got := seen(again); got != fresh {
		t.Errorf("after a reset %q, not %q", got, fresh)
	}
}

// A client that does not request session recovery receives no states.
func TestSessionRecoveryNotAsked(t *testing.T) {
	recovers := tds.Feature{ID: tds.FeatureSessionRecovery}
	for name, tt := range map[string]struct {
		o        Options
		features []tds.Feature
		acked    bool
	}{
		"asked":         {Options{}, []tds.Feature{recovers}, true},
		"not asked":     {Options{}, nil, false},
		"old server":    {Options{NoSessionRecovery: true}, []tds.Feature{recovers}, false},
		"another asked": {Options{}, []tds.Feature{{ID: tds.FeatureUTF8Support}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, tt.o)
			c := dial(t, s)
			c.preLogin(tds.EncryptNotSupported)
			ts := c.login(tds.Login7{UserName: "sa", Features: tt.features})
			acked := false
			if ack := find(ts, tds.TokenFeatureExtAck); ack != nil {
				a, err := tds.DecodeFeatureExtAck(ack.body)
				if err != nil {
					t.Fatal(err)
				}
				for _, f := range a.Features {
					acked = acked || f.ID == tds.FeatureSessionRecovery
					if states, err := tds.DecodeSessionStates(f.Data); f.ID == tds.FeatureSessionRecovery && (err != nil || len(states) < 5) {
						t.Errorf("%d states, %v", len(states), err)
					}
				}
			}
			if acked != tt.acked {
				t.Errorf("acknowledged: %v", acked)
			}
			if got := reportedStates(t, c.batch("SET NOCOUNT ON CREATE TABLE #t (a int)")); (got != "") != tt.acked {
				t.Errorf("told %q", got)
			}
		})
	}
}
