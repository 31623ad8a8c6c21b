package node_test

import (
	"errors"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func pooledRecoveringClient(t *testing.T, n *nodetest.Node, driver string) *recoveringClient {
	t.Helper()
	d := &recoveringClient{t: t, Recovery: &tdstest.Recovery{}, login: tds.Login7{
		UserName: nodetest.User, Password: nodetest.Password, Database: "app1", CltIntName: driver,
	}}
	if err := d.connect(n); err != nil {
		t.Fatal(err)
	}
	return d
}

const sqlClient = "Core Microsoft SqlClient Data Provider"

// When an application closes and reopens a pooled connection, SqlClient plans a reset for the next
// request. It also sets the database and language in its recovery data back to the login's. If the
// driver must first recover the session, it never sends that reset. The node must still give the next
// user a clean session.
func TestRecoveryAppliesAPendingReset(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, nil)
	for _, text := range []string{manySettings, "USE app2", "SET LANGUAGE Deutsch; SET LOCK_TIMEOUT 5"} {
		d := pooledRecoveringClient(t, a, sqlClient)
		fresh := d.sessionState()
		d.do(text)
		d.Data.Current.Database, d.Data.Current.Language = "", ""
		if err := d.resume(b); err != nil {
			t.Fatal(err)
		}
		if got := d.sessionState(); got != fresh {
			t.Errorf("after %q the next user sees %s, want %s", text, got, fresh)
		}
	}
}

// A request with a reset is cancelled while it is queued. The reset takes effect, but the driver gets
// no acknowledgement, so its recovery data may still name the earlier database. The node must refuse
// such data, because it cannot tell whether the data predates the reset.
func TestRecoveryAfterAResetThatWasCancelledInTheQueue(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, func(c *configs.Config) { c.Buckets[0].MaxConnections = 1 })
	d, blocker := pooledRecoveringClient(t, b, sqlClient), pooledRecoveringClient(t, b, sqlClient)
	fresh := d.sessionState()
	d.do("USE app2")
	blocker.do("BEGIN TRAN SELECT COUNT(*) FROM sys.objects")
	if err := errors.Join(d.c.Batch("SELECT COUNT(*) FROM sys.objects", tds.StatusReset), d.c.Attention()); err != nil {
		t.Fatal(err)
	}
	for acknowledged := false; !acknowledged; {
		r := d.read("the cancel")
		done, _ := r.Done()
		acknowledged = done.Status&tds.DoneAttention != 0
	}
	blocker.do("COMMIT")
	d.do("SET LOCK_TIMEOUT 5")
	d.do("SET LOCK_TIMEOUT -1")
	if err := d.resume(a); err == nil {
		t.Fatalf("the session was recovered as %s", d.sessionState())
	}
	nodetest.Eventually(t, "the cause is logged", func() bool { return strings.Contains(a.Log.String(), "previous user") })

	d.Data.Current.Database = "" // as SqlClient does when it asks for a reset
	if err := d.resume(a); err != nil {
		t.Fatal(err)
	}
	if got := d.sessionState(); got != fresh {
		t.Errorf("the client sees %s, want %s", got, fresh)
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
		d := pooledRecoveringClient(t, a, tc.driver)
		d.do(tc.text)
		if d.Recoverable() != tc.recoverable {
			t.Errorf("%s, %s: recoverable is %v", tc.driver, tc.text, !tc.recoverable)
		}
	}

	// Simulate an older node, which puts the session context into the recovery data for every driver.
	d := pooledRecoveringClient(t, a, "")
	d.do(context)
	d.login.CltIntName = sqlClient
	if err := d.resume(b); err == nil {
		t.Errorf("the session was recovered as %s", d.sessionState())
	}
}
