package node_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// recoveringClient is a client with session recovery.
type recoveringClient struct {
	*tdstest.Recovery
	t     *testing.T
	c     *tdstest.Client
	login tds.Login7
}

const (
	recoveryKey = "MDEyMzQ1Njc4OWFiY2RlZg=="
	anotherKey  = "ZmVkY2JhOTg3NjU0MzIxMA=="
)

// enableRecovery enables session recovery.
func enableRecovery(c *configs.Config) {
	c.Recovery.Key = recoveryKey
}

// newRecoveringClient imitates Microsoft's driver for .NET ("SqlClient") or Java ("JDBC").
func newRecoveringClient(t *testing.T, n *nodetest.Node, like string) *recoveringClient {
	t.Helper()
	d := &recoveringClient{t: t, Recovery: &tdstest.Recovery{Java: like == "JDBC"}, login: tds.Login7{
		UserName: nodetest.User, Password: nodetest.Password, Database: "app1", PacketSize: 512,
	}}
	if err := d.connect(n); err != nil {
		t.Fatal(err)
	}
	return d
}

// connect logs in with the current recovery data, if any.
func (d *recoveringClient) connect(n *nodetest.Node) error {
	c := n.Dial(d.t)
	c.Recovery = d.Recovery
	if err := c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: d.login}); err != nil {
		return err
	}
	d.c = c
	return nil
}

// do runs a batch.
func (d *recoveringClient) do(text string) tdstest.Response {
	d.t.Helper()
	return d.send(text, 0)
}

func (d *recoveringClient) send(text string, status tds.Status) tdstest.Response {
	d.t.Helper()
	if err := d.c.Batch(text, status); err != nil {
		d.t.Fatal(err)
	}
	return d.read(text)
}

func (d *recoveringClient) read(what string) tdstest.Response {
	d.t.Helper()
	r, err := d.c.Read()
	if err != nil {
		d.t.Fatalf("%s: %v", what, err)
	}
	return r
}

// resume recovers the session on a node.
func (d *recoveringClient) resume(n *nodetest.Node) error {
	d.t.Helper()
	_ = d.c.Close()
	return d.connect(n)
}

// sessionState queries the session's database, settings and context.
func (d *recoveringClient) sessionState() string {
	d.t.Helper()
	texts, err := tds.Texts(d.do(`SELECT CONCAT(DB_NAME(), '|', @@LANGUAGE, '|', @@DATEFIRST, '|', @@OPTIONS & 512, '|', @@LOCK_TIMEOUT, '|',
		CONVERT(varchar(10), CONTEXT_INFO(), 2), '|', CONVERT(nvarchar(1000), SESSION_CONTEXT(N'tenant')))`).Message.Payload, tds.V74, false)
	if err != nil || len(texts) != 1 {
		d.t.Fatalf("%q, %v", texts, err)
	}
	return texts[0]
}

func twoNodes(t *testing.T, change func(*configs.Config)) (a, b *nodetest.Node) {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}, Logins: map[string]sandbox.Login{
		nodetest.User: {Password: nodetest.Password}, "second": {Password: nodetest.Password},
	}})
	start := func(change func(*configs.Config)) *nodetest.Node {
		c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1", "app2"))
		c.Proxy.Pooling, c.Pool.IdentityHold = configs.PoolingTransaction, 0
		c.Proxy.MARSMemory = 16
		enableRecovery(c)
		if change != nil {
			change(c)
		}
		return nodetest.Start(t, c)
	}
	return start(nil), start(change)
}

const manySettings = `USE app2; SET LANGUAGE Deutsch; SET NOCOUNT ON; SET LOCK_TIMEOUT 1234; SET CONTEXT_INFO 0xAB01;
	EXEC sp_set_session_context N'tenant', N'it''s 7'`

func TestClientsGoOnAtAnotherNode(t *testing.T) {
	t.Parallel()
	for _, like := range []string{"SqlClient", "JDBC"} {
		t.Run(like, func(t *testing.T) {
			a, b := twoNodes(t, nil)
			d := newRecoveringClient(t, a, like)
			fresh := d.sessionState()
			d.do("SELECT 1")
			if d.Told != 0 {
				t.Errorf("%d news of plain queries", d.Told)
			}
			d.do(manySettings)
			want := d.sessionState()
			if want == fresh || d.Told != 1 {
				t.Fatalf("the session is %s, after %d news", want, d.Told)
			}
			// Recover repeatedly, with a context that needs several values.
			for i, n := range []*nodetest.Node{b, b, a, b, a} {
				if err := d.resume(n); err != nil {
					t.Fatal(err)
				}
				if got := d.sessionState(); got != want {
					t.Errorf("after recovery %d the session is %s, not %s", i+1, got, want)
				}
				switch i {
				case 1:
					d.do("EXEC sp_set_session_context N'tenant', N'" + strings.Repeat("x", 700) + "'")
					want = d.sessionState()
				case 2:
					d.do("EXEC sp_set_session_context N'tenant', N'short'; SET LOCK_TIMEOUT 5")
					want = d.sessionState()
				case 3: // the driver's pool gives the connection to its next user
					d.send("SELECT 1", tds.StatusReset)
					if want = d.sessionState(); want != fresh {
						t.Errorf("a reset has left %s", want)
					}
				}
			}
		})
	}
}

func TestTiedSessionsAreNotRecoverable(t *testing.T) {
	t.Parallel()
	a, _ := twoNodes(t, nil)
	d := newRecoveringClient(t, a, "SqlClient")
	for _, step := range []struct {
		text string
		free bool
	}{
		{"SELECT 1", true},
		{"CREATE TABLE #t (n int)", false},
		{"SELECT * FROM #t", false},
		{"SET LOCK_TIMEOUT 5", false},
		{"DROP TABLE #t", true},
		{"BEGIN TRAN", false},
		{"SELECT 1", false},
		{"COMMIT", true},
		{"EXEC sp_getapplock 'r', 'Exclusive', 'Session'", false},
		{"EXEC sp_releaseapplock 'r', 'Session'", true},
		{"SET FORCEPLAN ON", false},
		{"SET FORCEPLAN OFF", true},
	} {
		d.do(step.text)
		if d.Recoverable() != step.free {
			t.Errorf("%s: recoverable %v", step.text, d.Recoverable())
		}
	}
	// Now test the transactions that the node itself begins.
	for _, step := range []struct {
		m    tds.TransMgr
		free bool
	}{
		{tds.TransMgr{Type: tds.TMBegin}, false},
		{tds.TransMgr{Type: tds.TMRollback}, true},
		{tds.TransMgr{Type: tds.TMBegin}, false},
		{tds.TransMgr{Type: tds.TMCommit, BeginNext: true}, false},
		{tds.TransMgr{Type: tds.TMCommit}, true},
	} {
		if err := d.c.TransMgr(step.m); err != nil {
			t.Fatal(err)
		}
		d.read("a transaction")
		if d.Recoverable() != step.free {
			t.Errorf("%+v: recoverable %v", step.m, d.Recoverable())
		}
	}
	d.do("CREATE TABLE #t (n int)")
	d.send("SELECT 1", tds.StatusReset)
	if !d.Recoverable() {
		t.Error("not recoverable after a reset")
	}
}

// The end of a response may be split across two packets at any offset.
func TestNewsBehindRowsOfAllLengths(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, nil)
	d := newRecoveringClient(t, a, "SqlClient")
	for n := range 520 {
		before := d.Told
		r := d.do(fmt.Sprintf("SELECT '%s' AS c; SET LOCK_TIMEOUT %d", strings.Repeat("x", n), n))
		if d.Told != before+1 || r.Rows != 1 {
			t.Fatalf("%d bytes: %d news, %d rows", n, d.Told-before, r.Rows)
		}
	}
	want := d.sessionState()
	if err := d.resume(b); err != nil {
		t.Fatal(err)
	}
	if got := d.sessionState(); got != want {
		t.Errorf("%s, not %s", got, want)
	}
}

func TestForeignSessionsAreRefused(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		node   func(*configs.Config)
		client func(*recoveringClient)
	}{
		"another key":      {node: func(c *configs.Config) { c.Recovery.Key = anotherKey }},
		"another fleet":    {node: func(c *configs.Config) { c.Gossip.ClusterName = "west" }},
		"another bucket":   {node: func(c *configs.Config) { c.Buckets[0].ID = "bucket-002" }},
		"another database": {client: func(d *recoveringClient) { d.login.Database = "app2" }},
		"another user":     {client: func(d *recoveringClient) { d.login.UserName = "second" }},
		"a new password": {
			node: func(c *configs.Config) {
				c.Auth.Mode = configs.AuthMapped
				c.Auth.Users = []configs.User{{User: nodetest.User, Password: "of today", BackendUser: nodetest.User, BackendPassword: nodetest.Password}}
			},
			client: func(d *recoveringClient) { d.login.Password = "of today" },
		},
		"damaged": {client: func(d *recoveringClient) {
			for _, s := range slices.Concat(d.Data.Initial.States, d.Data.Current.States) {
				s.Value[len(s.Value)/4] ^= 1
			}
		}},
		"none": {client: func(d *recoveringClient) { d.Data = tds.RecoveryData{} }},
		"a server's": {client: func(d *recoveringClient) {
			d.Data.Current.States = nil
			d.Data.Initial.States = []tds.SessionStateValue{{ID: 0, Value: make([]byte, 9)}, {ID: 9, Value: make([]byte, 4)}}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := twoNodes(t, tc.node)
			d := newRecoveringClient(t, a, "SqlClient")
			d.do(manySettings)
			if tc.client != nil {
				tc.client(d)
			}
			err := d.resume(b)
			if refused := (*tds.ServerError)(nil); !errors.As(err, &refused) || refused.Number != 17897 {
				t.Errorf("%v", err)
			}
		})
	}
}

func TestKeysChangeWithoutALoss(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, func(c *configs.Config) { c.Recovery.Key, c.Recovery.OtherKey = anotherKey, recoveryKey })
	d := newRecoveringClient(t, a, "SqlClient")
	d.do(manySettings)
	want := d.sessionState()
	if err := d.resume(b); err != nil {
		t.Fatal(err)
	}
	if got := d.sessionState(); got != want {
		t.Errorf("%s, not %s", got, want)
	}
}

// Without a key, session recovery is not offered.
func TestNoPromiseWithoutAKey(t *testing.T) {
	t.Parallel()
	n := sharedNode(t, 2, sandbox.Options{}, nil)
	d := &recoveringClient{t: t, Recovery: &tdstest.Recovery{}, login: tds.Login7{UserName: nodetest.User, Password: nodetest.Password, Database: "app1"}}
	if err := d.connect(n); !errors.Is(err, tdstest.ErrNoRecovery) {
		t.Error(err)
	}
}

// A MARS client has one session, whichever stream received the recovery data.
func TestClientsWithMARSGoOnAtAnotherNode(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, nil)
	d := &recoveringClient{t: t, Recovery: &tdstest.Recovery{}}
	want := ""
	for i, n := range []*nodetest.Node{a, b, a} {
		open := recoverWithMARS(t, n, "app1", d.Recovery)
		first, second := open(), open()
		if d.c = second; i > 0 {
			if got := d.sessionState(); got != want {
				t.Errorf("after recovery %d the session is %s, not %s", i, got, want)
			}
		}
		d.c = first
		d.do(manySettings)
		d.c = second
		d.do(fmt.Sprintf("SET LOCK_TIMEOUT %d CREATE TABLE #t (n int)", i))
		if want = d.sessionState(); d.Recoverable() {
			t.Error("a session with a temporary table is recoverable")
		}
		d.c = first
		d.do("DROP TABLE #t")
		if !d.Recoverable() {
			t.Error("not recoverable without the table")
		}
	}
}
