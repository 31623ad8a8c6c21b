package clientrecovery

import (
	"bytes"
	"testing"

	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

func begin(t *testing.T, brought []byte, state *statement.State) (*Session, *backend.Answer, tds.Feature, error) {
	t.Helper()
	keys, err := recovery.NewKeys("fleet", bytes.Repeat([]byte{1}, 32))
	if err != nil {
		t.Fatal(err)
	}
	return Begin(Login{
		Login7: &tds.Login7{Features: []tds.Feature{{ID: tds.FeatureSessionRecovery, Data: brought}}},
		Keys:   keys.Bind(recovery.Login{User: "u", Password: "p"}), Answer: &backend.Answer{Database: "app1"}, Defaults: &defaults,
	}, state)
}

var defaults = statement.LoginDefaults(true).WithDatabase("app1")

func TestClientIsUpdatedOnlyWhenSomethingChanges(t *testing.T) {
	s, _, _, err := begin(t, nil, new(statement.State))
	if err != nil {
		t.Fatal(err)
	}
	none, moved := statement.Settings{}, statement.Settings{}.WithDatabase("app2")
	for i, step := range []struct {
		tied     bool
		settings statement.Settings
		updates  bool
	}{{false, none, false}, {false, moved, true}, {false, moved, false}, {true, moved, true}, {true, none, false}, {false, none, true}} {
		if s.Outdated(step.tied, &step.settings) != step.updates {
			t.Fatalf("step %d: outdated is %v", i, !step.updates)
		}
		if !step.updates {
			continue
		}
		token, err := tds.DecodeSessionState(s.AppendUpdate(nil, step.tied, &step.settings, &defaults)[5:])
		if err != nil || token.Recoverable == step.tied {
			t.Fatalf("step %d: %+v, %v", i, token, err)
		}
	}
}

func TestMalformedSessionIsRefused(t *testing.T) {
	if _, _, _, err := begin(t, []byte{1, 2, 3}, new(statement.State)); err == nil {
		t.Error("a session was resumed from nothing")
	}
}
