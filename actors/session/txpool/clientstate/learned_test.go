package clientstate

import (
	"testing"

	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/auth/credential"
)

func TestHabitsOutlastThePolicyAndTheServer(t *testing.T) {
	first := newShell()
	before := first.login.Policy
	first.login.Key.Holder = new(credential.Holder)
	first.run("SELECT @@ERROR", false)
	first.LearnHabit(statement.LoginHostName)
	before.Server.levelAtReset.Store(levelCleared)
	before.Server.narrowReadBack.Store(true)

	later := newShell()
	later.login.Key.Holder = new(credential.Holder)
	later.login.Policy = &Policy{IdentityHold: identityHold, Habits: before.Habits, Server: before.Server}
	if later.login.Policy.TestsLevel() {
		t.Error("the same server is tested again")
	}
	before.Server.Forget()
	if !before.TestsLevel() || !later.login.Policy.TestsLevel() || before.Server.narrowReadBack.Load() {
		t.Error("facts about the former server remain")
	}
	later.run("BEGIN TRAN DELETE t", false)
	if later.NeededValues() != statement.LoginHostName {
		t.Errorf("the backend must match %v", later.NeededValues())
	}
	if reads := later.login.Policy.Habits.valuesReadByApp.Of(application{}); reads != lastvalues.Reads(statement.NeedsError, false) {
		t.Errorf("the application reads %b", reads)
	}
}
