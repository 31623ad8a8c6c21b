package node_test

import (
	"testing"

	"sluice.internal/sluice.git/cmd/node/internal/nodetest"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func pooledCarrier(t *testing.T, n *nodetest.Node, driver string) *carrier {
	t.Helper()
	d := &carrier{t: t, Recovery: &tdstest.Recovery{}, login: tds.Login7{
		UserName: nodetest.User, Password: nodetest.Password, Database: "app1", CltIntName: driver,
	}}
	if err := d.connect(n); err != nil {
		t.Fatal(err)
	}
	return d
}

const sqlClient = "Core Microsoft SqlClient Data Provider"

// After Close and Open, SqlClient names the login's database and language again. If it then has
// to recover, it forgets the reset that it meant to send.
func TestRecoveryAppliesAPendingReset(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, nil)
	for _, text := range []string{manySettings, "USE app2", "SET LANGUAGE Deutsch; SET LOCK_TIMEOUT 5"} {
		d := pooledCarrier(t, a, sqlClient)
		fresh := d.sees()
		d.do(text)
		d.Data.Current.Database, d.Data.Current.Language = "", ""
		if err := d.resume(b); err != nil {
			t.Fatal(err)
		}
		if got := d.sees(); got != fresh {
			t.Errorf("after %q the next user sees %s, want %s", text, got, fresh)
		}
	}
}

func TestContextIsRecoveredOnlyForItsOwnUser(t *testing.T) {
	t.Parallel()
	const context = "EXEC sp_set_session_context N'tenant', N'7'"
	a, b := twoNodes(t, nil)
	for _, tc := range []struct {
		driver, text string
		recoverable  bool
	}{
		{sqlClient, context, false},
		{sqlClient, "USE app2; USE app1; SET CONTEXT_INFO 0x01", false},
		{sqlClient, "USE app2; " + context, true},
		{sqlClient, "SET LOCK_TIMEOUT 5", true},
		{"Microsoft JDBC Driver 13.6", context, false},
		{"ODBC", "USE app2; " + context, false},
	} {
		d := pooledCarrier(t, a, tc.driver)
		if d.do(tc.text); d.Recoverable() != tc.recoverable {
			t.Errorf("%s, %s: recoverable is %v", tc.driver, tc.text, !tc.recoverable)
		}
	}

	// An older node seals the context for any driver.
	d := pooledCarrier(t, a, "")
	d.do(context)
	d.login.CltIntName = sqlClient
	if err := d.resume(b); err == nil {
		t.Errorf("the session was recovered as %s", d.sees())
	}
}
