package node_test

import (
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	mssql "github.com/microsoft/go-mssqldb"
	"github.com/microsoft/go-mssqldb/msdsn"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testdriver"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	alice = "alice@sluice.test"
	bob   = "bob@sluice.test"
)

// entraFixture is a test node that pools the token logins of an Entra ID tenant.
type entraFixture struct {
	*nodetest.Node
	nodetest.Tenant
	t      *testing.T
	server *sandbox.Server
}

func startEntra(t *testing.T, mode configs.PoolingMode, changes ...func(*entraFixture, *configs.Config)) *entraFixture {
	t.Helper()
	w := &entraFixture{t: t}
	w.server = w.newServer(sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("b", w.server, 4))
	nodetest.PoolEntraID(t, c, w.server)
	c.Proxy.Pooling, c.Proxy.QueueTimeout, c.Proxy.LoginTimeout = mode, 5*time.Minute, 5*time.Minute
	c.Pool.CodeChecksPerSecond = 0 // code checks would add to the server's login count
	for _, change := range changes {
		change(w, c)
	}
	w.Node = nodetest.Start(t, c)
	return w
}

func (w *entraFixture) newServer(o sandbox.Options) *sandbox.Server {
	o.Entra, o.Databases = w.Entra(), []string{"app1", "payroll"}
	o.Logins = map[string]sandbox.Login{alice: {Password: nodetest.Password}}
	o.SSPI = &sandbox.SSPI{User: bob, Challenge: []byte("challenge")}
	return nodetest.Server(w.t, o)
}

// open returns a go-mssqldb handle. If asked is set, the driver waits for FEDAUTHINFO before it
// sends its token.
func (w *entraFixture) open(token string, asked bool, options ...string) *sql.DB {
	w.t.Helper()
	dsn, err := msdsn.Parse(nodetest.DSN(w.TDS(), "app1", append([]string{"encrypt", "true", "TrustServerCertificate", "true"}, options...)...))
	if err != nil {
		w.t.Fatal(err)
	}
	dsn.User, dsn.Password = "", ""
	connector, err := mssql.NewSecurityTokenConnector(dsn, func(context.Context) (string, error) { return token, nil })
	if asked {
		connector, err = mssql.NewActiveDirectoryTokenConnector(dsn, mssql.FedAuthADALWorkflowMSI, func(_ context.Context, spn, authority string) (string, error) {
			if authority != nodetest.Authority || spn != "https://database.windows.net/" {
				return "", fmt.Errorf("asked for a token of %q for %q", authority, spn)
			}
			return token, nil
		})
	}
	if err != nil {
		w.t.Fatal(err)
	}
	db := testdriver.OpenDB(connector)
	w.t.Cleanup(func() { _ = db.Close() })
	return db
}

var anyCertificate = &tls.Config{InsecureSkipVerify: true}

// connect logs a scripted client in.
func (w *entraFixture) connect(token string, changes ...func(*tdstest.Client, *tds.Login7)) (*tdstest.Client, error) {
	c, l := w.Dial(w.t), tds.Login7{Database: "app1", Features: []tds.Feature{nodetest.TokenFeature(token)}}
	for _, change := range changes {
		change(c, &l)
	}
	return c, c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptOn, TLS: anyCertificate, Login: l})
}

func (w *entraFixture) client(token string, changes ...func(*tdstest.Client, *tds.Login7)) *tdstest.Client {
	w.t.Helper()
	c, err := w.connect(token, changes...)
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

func (w *entraFixture) wantRefused(token string, number int32, changes ...func(*tdstest.Client, *tds.Login7)) {
	w.t.Helper()
	c, err := w.connect(token, changes...)
	if !slices.ContainsFunc(c.Login.Errors(), func(e *tds.ServerError) bool { return e.Number == number }) {
		w.t.Errorf("the login ended with %v, want error %d", err, number)
	}
}

// leave disconnects a client, and waits until no connection is in use or being reset.
func (w *entraFixture) leave(c interface{ Close() error }) {
	w.t.Helper()
	nodetest.MustClose(w.t, c)
	nodetest.Eventually(w.t, "all connections are idle", func() bool {
		return w.Clients() == 0 && int(w.Gauges().Idle.Load()) == w.server.Sessions()
	})
}

func wantUser(t *testing.T, c *tdstest.Client, name string) {
	t.Helper()
	if got := queryInt(t, c, "SELECT CASE WHEN SUSER_SNAME() = '"+name+"' THEN 1 ELSE 0 END"); got != "1" {
		t.Errorf("the server does not see %s", name)
	}
}

func toDatabase(name string) func(*tdstest.Client, *tds.Login7) {
	return func(_ *tdstest.Client, l *tds.Login7) { l.Database = name }
}

func TestEntraClientsSharePoolsByIdentity(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := startEntra(t, mode)
		grants := []nodetest.Grant{
			{User: alice, Shown: "alice 1"},
			{User: alice, Shown: "alice 1"}, // another instance of the same application
			{User: alice, Shown: "alice 2", Groups: []string{"hr"}},
			{User: bob, Shown: "bob"},
		}
		var tokens []string
		var wg sync.WaitGroup
		for i, g := range grants {
			tokens = append(tokens, w.Issue(g))
			for j := range 4 {
				db := w.open(tokens[i], j%2 == 0)
				db.SetMaxIdleConns(0)
				wg.Go(func() {
					for range 3 {
						var got string
						if err := db.QueryRowContext(t.Context(), "SELECT SUSER_SNAME()").Scan(&got); err != nil || got != g.Shown {
							t.Errorf("%s is seen as %q, %v", g.Shown, got, err)
						}
					}
				})
			}
		}
		wg.Wait()
		if got := nodetest.One[string](t, w.Conn(t, "app1", "user", alice), "SELECT SUSER_SNAME()"); got != alice {
			t.Errorf("the SQL login of the same name is seen as %q", got)
		}
		if peak := w.server.PeakSessions(); peak > 4 {
			t.Errorf("%d sessions at the server", peak)
		}
		for _, token := range tokens {
			if strings.Contains(w.Log.String(), token[len(token)-20:]) {
				t.Error("the log contains a token")
			}
		}
	})
}

func TestEachTokenIsVerifiedOnce(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := startEntra(t, mode)
		g := nodetest.Grant{User: alice, Expires: time.Now().Add(time.Hour)}
		first, second := w.Issue(g), w.Issue(g)
		w.leave(w.client(first))
		before := w.server.TotalLogins()
		for _, token := range []string{second, first, second, first} {
			c := w.client(token)
			wantUser(t, c, alice)
			if s := w.Sessions(t, "b"); len(s) != 1 || s[0].User != alice {
				t.Errorf("the console shows %+v", s)
			}
			w.leave(c)
		}
		if got := w.server.TotalLogins() - before; got != 1 {
			t.Errorf("%d server logins for one new token", got)
		}
	})
}

func TestForgedTokenGetsNothingAndHarmsNobody(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := startEntra(t, mode)
		genuine := w.Issue(nodetest.Grant{User: alice})
		w.leave(w.client(genuine)) // leaves an idle connection and a cached login for the genuine token
		victim := w.client(genuine)
		forged := nodetest.Forge(nodetest.Grant{User: alice, Expires: time.Now().Add(1000 * time.Hour)})
		for range 12 { // enough failed logins to trigger throttling
			w.wantRefused(forged, refusal.LoginFailed)
		}
		w.wantRefused(genuine+"x", refusal.LoginFailed)
		w.wantRefused(forged, refusal.LoginFailed, func(_ *tdstest.Client, l *tds.Login7) { l.UserName, l.Password = alice, nodetest.Password })
		wantNumbers(t, w.open(forged, true).PingContext(t.Context()), refusal.LoginFailed)

		holder := w.client(genuine) // takes the idle connection, so that the victim needs a new one
		run(t, holder, "BEGIN TRAN SELECT COUNT(*) FROM sys.objects")
		wantUser(t, victim, alice)
	})
}

func TestTokensWithoutClaimsArePooledSeparately(t *testing.T) {
	t.Parallel()
	w := startEntra(t, configs.PoolingTransaction)
	one, two := w.client(w.Accept("opaque-1", nodetest.Grant{User: alice})), w.client(w.Accept("opaque-2", nodetest.Grant{User: bob}))
	w.server.KillAll()
	nodetest.Eventually(t, "the node has noticed", func() bool { return w.Gauges().Open.Load() == 0 })
	wantUser(t, one, alice)
	wantUser(t, two, bob)
}

func TestTokensNeedEncryptionAndAVerifiedServer(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		backend configs.BackendTLSMode
		client  string
	}{
		"unverified server":     {configs.BackendTLSRequired, "true"},
		"unencrypted server":    {configs.BackendTLSOff, "true"},
		"only the client login": {configs.BackendTLSVerifyFull, "false"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := startEntra(t, configs.PoolingTransaction, func(_ *entraFixture, c *configs.Config) { c.BackendTLS.Mode = tt.backend })
			for _, asked := range []bool{false, true} {
				db := w.open(w.Issue(nodetest.Grant{User: alice}), asked, "encrypt", tt.client)
				wantNumbers(t, db.PingContext(t.Context()), int32(refusal.EncryptionRequired))
			}
			if n := w.server.TotalLogins(); n != 0 {
				t.Errorf("%d server logins", n)
			}
		})
	}
}

func TestUsersApplyToIdentities(t *testing.T) {
	t.Parallel()
	w := startEntra(t, configs.PoolingTransaction, func(_ *entraFixture, c *configs.Config) {
		c.Users = []configs.UserRule{{User: "sql_login", Databases: []string{"other"}}, {User: bob, Databases: []string{"app1"}}}
	})
	const forbidden = int32(refusal.BucketForbidden)
	token := w.Issue(nodetest.Grant{User: bob})
	wantUser(t, w.client(w.Issue(nodetest.Grant{User: alice}), toDatabase("payroll")), alice)
	w.wantRefused(token, forbidden, toDatabase("payroll"))
	w.wantRefused(token, forbidden, toDatabase("payroll"), func(_ *tdstest.Client, l *tds.Login7) { l.UserName = alice })
	// The restriction also holds for a login whose name the node cannot see.
	w.wantRefused(w.Accept("opaque", nodetest.Grant{User: bob}), forbidden, toDatabase("payroll"))
	if got := relayedLogin(t, w.Node, false, "", "payroll"); !slices.Contains(got, forbidden) {
		t.Errorf("a relayed login: errors %v", got)
	}
	if got := relayedLogin(t, w.Node, false, "", "app1"); got != nil {
		t.Errorf("a relayed login to a database that every account may use: errors %v", got)
	}
}

// loginWithShortLivedToken logs in with a token that expires within seconds. It needs virtual time.
func (w *entraFixture) loginWithShortLivedToken(g nodetest.Grant) (*tdstest.Client, string) {
	w.t.Helper()
	g.Expires = time.Now().Add(2 * time.Second)
	token := w.Issue(g)
	return w.client(token), token
}

func TestClientIsDisconnectedWhenNoTokenRemains(t *testing.T) {
	nodetest.InVirtualTime(t, testClientIsDisconnectedWhenNoTokenRemains)
}

func testClientIsDisconnectedWhenNoTokenRemains(t *testing.T) {
	w := startEntra(t, configs.PoolingTransaction)
	c, token := w.loginWithShortLivedToken(nodetest.Grant{User: alice})
	wantRefusal(t, c, refusal.CredentialExpired, "has expired")
	if _, err := c.Read(); err == nil {
		t.Fatal("the client is still connected")
	}
	nodetest.Eventually(t, "the connection is retired, and the reason is logged", func() bool {
		return w.server.Sessions() == 0 && strings.Contains(w.Log.String(), "credential_expired")
	})
	// The expired token is refused, although it was verified recently.
	w.wantRefused(token, int32(refusal.CredentialExpired))
}

func TestTransactionOutlivesItsToken(t *testing.T) {
	nodetest.InVirtualTime(t, testTransactionOutlivesItsToken)
}

func testTransactionOutlivesItsToken(t *testing.T) {
	w := startEntra(t, configs.PoolingTransaction)
	c, _ := w.loginWithShortLivedToken(nodetest.Grant{User: alice})
	run(t, c, "BEGIN TRAN SELECT COUNT(*) FROM sys.objects")
	// Wait until a second, idle client is disconnected for its expired token. The same
	// sweep has then examined the first client too.
	idle, _ := w.loginWithShortLivedToken(nodetest.Grant{User: alice})
	wantRefusal(t, idle, refusal.CredentialExpired, "has expired")
	wantUser(t, c, alice)
	run(t, c, "COMMIT")
	wantRefusal(t, c, refusal.CredentialExpired, "has expired")
}

func TestClientOutlivesItsTokenWithANewerOne(t *testing.T) {
	nodetest.InVirtualTime(t, testClientOutlivesItsTokenWithANewerOne)
}

func testClientOutlivesItsTokenWithANewerOne(t *testing.T) {
	w := startEntra(t, configs.PoolingTransaction)
	w.client(w.Issue(nodetest.Grant{User: alice, Shown: "newer"}))
	c, token := w.loginWithShortLivedToken(nodetest.Grant{User: alice, Shown: "older"})
	nodetest.Eventually(t, "the token has expired", func() bool { return w.Entra().Verify(token) == "" })
	wantUser(t, c, "newer")
	w.server.KillAll()
	nodetest.Eventually(t, "the node has noticed", func() bool { return w.Gauges().Open.Load() == 0 })
	wantUser(t, c, "newer")
}

func TestSessionGetsAConnectionThatLastsAsLongAsItsToken(t *testing.T) {
	t.Parallel()
	w := startEntra(t, configs.PoolingSession)
	early := w.Issue(nodetest.Grant{User: alice, Shown: "early", Expires: time.Now().Add(time.Hour)})
	late := w.Issue(nodetest.Grant{User: alice, Shown: "late"})
	w.leave(w.client(late))
	w.leave(w.client(early)) // the early token's connection is now the pool's first choice
	for _, token := range []string{late, early} {
		c := w.client(token)
		wantUser(t, c, "late")
		w.leave(c)
	}
}

func TestRevokedTokenIsReplacedByTheNextLogin(t *testing.T) {
	t.Parallel()
	w := startEntra(t, configs.PoolingTransaction)
	revoked := w.Issue(nodetest.Grant{User: alice})
	first, second := w.client(revoked), w.client(revoked)
	w.Revoke(revoked)
	lose := func() {
		w.server.KillAll()
		nodetest.Eventually(t, "the node has noticed", func() bool { return w.Gauges().Open.Load() == 0 })
	}
	lose()
	if r, err := first.Query("SELECT SUSER_SNAME()"); err != nil || r.Err() == nil {
		t.Fatalf("a request with a revoked token: %v, %v", err, r.Err())
	}
	w.wantRefused(revoked, refusal.LoginFailed)
	w.client(w.Issue(nodetest.Grant{User: alice, Expires: time.Now().Add(time.Hour)}))
	lose()
	wantUser(t, second, alice)
}

func TestIdentityFollowsAMove(t *testing.T) {
	t.Parallel()
	w := startEntra(t, configs.PoolingTransaction, func(w *entraFixture, c *configs.Config) {
		to := w.newServer(sandbox.Options{ServerName: "NEW"})
		c.Buckets, c.DefaultBucket = append(c.Buckets, nodetest.Bucket("new", to, 4)), "b"
		nodetest.PoolEntraID(t, c, w.server, to)
	})
	clients := map[string]*tdstest.Client{alice: w.client(w.Issue(nodetest.Grant{User: alice})), bob: w.client(w.Issue(nodetest.Grant{User: bob}))}
	moved := *w.Config
	moved.DefaultBucket = "new"
	w.Next = &moved
	if _, err := w.ReloadAndDescribe(0, "default_bucket=new"); err != nil {
		t.Fatal(err)
	}
	for name, c := range clients {
		if got := queryInt(t, c, "SELECT CASE WHEN @@SERVERNAME = 'NEW' THEN 1 ELSE 0 END"); got != "1" {
			t.Errorf("%s has not moved", name)
		}
		wantUser(t, c, name)
	}
}

func TestIdentityFollowsFailoverAndRedirects(t *testing.T) {
	t.Parallel()
	var standby *sandbox.Server
	w := startEntra(t, configs.PoolingTransaction, func(w *entraFixture, c *configs.Config) {
		reader := w.newServer(sandbox.Options{ServerName: "READER"})
		standby = w.newServer(sandbox.Options{ServerName: "STANDBY", ReadOnlyRouting: reader.Addr().String()})
		c.Buckets[0].FailoverHosts = []string{standby.Addr().String()}
		nodetest.PoolEntraID(t, c, w.server, standby, reader)
	})
	token := w.Issue(nodetest.Grant{User: alice})
	c := w.client(token)
	if err := w.server.Crash(); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "the node has noticed", func() bool { return w.Gauges().Open.Load() == 0 })
	wantUser(t, c, alice)
	db := w.open(token, true, "ApplicationIntent", "ReadOnly")
	if got := nodetest.One[string](t, db, "SELECT @@SERVERNAME + ' ' + SUSER_SNAME()"); got != "READER "+alice {
		t.Errorf("a read-only client is served by %q", got)
	}
}

func TestSessionIsRecoveredOnlyByItsIdentity(t *testing.T) {
	t.Parallel()
	w := startEntra(t, configs.PoolingTransaction, func(_ *entraFixture, c *configs.Config) { enableRecovery(c) })
	state := new(tdstest.Recovery)
	resume := func(c *tdstest.Client, _ *tds.Login7) { c.Recovery = state }
	c := w.client(w.Issue(nodetest.Grant{User: alice}), resume)
	run(t, c, "SET DATEFIRST 3")
	w.wantRefused(w.Issue(nodetest.Grant{User: bob}), int32(refusal.NotRecovered), resume)
	w.wantRefused(nodetest.Forge(nodetest.Grant{User: alice}), refusal.LoginFailed, resume)
	if got := queryInt(t, w.client(w.Issue(nodetest.Grant{User: alice}), resume), "SELECT @@DATEFIRST"); got != "3" {
		t.Errorf("DATEFIRST is %s after a reconnect with a new token", got)
	}
}

// In session pooling, a session is recovered on a dedicated connection.
func TestIdentityOpensADedicatedConnection(t *testing.T) {
	t.Parallel()
	w := startEntra(t, configs.PoolingSession, func(_ *entraFixture, c *configs.Config) { enableRecovery(c) })
	state := new(tdstest.Recovery)
	resume := func(c *tdstest.Client, _ *tds.Login7) { c.Recovery = state }
	run(t, w.client(w.Issue(nodetest.Grant{User: alice}), resume), "SET DATEFIRST 3")
	w.wantRefused(nodetest.Forge(nodetest.Grant{User: alice}), refusal.LoginFailed, resume)
	c := w.client(w.Issue(nodetest.Grant{User: alice}), resume)
	wantUser(t, c, alice)
	if got := queryInt(t, c, "SELECT @@DATEFIRST"); got != "3" {
		t.Errorf("DATEFIRST is %s after a reconnect with a new token", got)
	}
}

func TestMARSBranchHasTheIdentity(t *testing.T) {
	t.Parallel()
	w := startEntra(t, configs.PoolingTransaction)
	c, answer := greetEncrypted(t, w.Node)
	l := tds.Login7{Version: tds.V74, Database: "app1", Features: []tds.Feature{nodetest.TokenFeature(w.Issue(nodetest.Grant{User: alice}))}}
	if r, err := c.SendLogin(l); answer.MARS != 1 || errors.Join(err, r.Err()) != nil {
		t.Fatal(answer.MARS, err, r.Err())
	}
	m := smp.New(c.Conn(), smp.Client, 0)
	t.Cleanup(func() { _ = m.Close() })
	open := func() *tdstest.Client {
		stream, err := m.Open()
		if err != nil {
			t.Fatal(err)
		}
		return tdstest.NewClient(stream)
	}
	first := openLargeResult(t, open)
	wantUser(t, open(), alice)
	wantWholeResult(t, first)
}

// greetEncrypted sends a PRELOGIN that requests MARS and TLS, and completes the TLS handshake.
func greetEncrypted(t *testing.T, n *nodetest.Node) (*tdstest.Client, tds.PreLogin) {
	t.Helper()
	c, ask := n.Dial(t), tds.PreLogin{Encryption: tds.EncryptOn, MARS: 1}
	ask.Set(tds.OptVersion, tds.OptEncryption, tds.OptMARS)
	answer, err := c.PreLogin(ask)
	if err == nil {
		err = c.StartTLS(anyCertificate)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c, answer
}

func TestClientAtASignInPromptHoldsNoConnection(t *testing.T) {
	t.Parallel()
	w := startEntra(t, configs.PoolingSession, func(_ *entraFixture, c *configs.Config) { c.Buckets[0].MaxConnections = 1 })
	for range 3 {
		c, _ := greetEncrypted(t, w.Node)
		r, err := c.SendLogin(tds.Login7{Version: tds.V74, Database: "app1", Features: []tds.Feature{{ID: tds.FeatureFedAuth, Data: []byte{0x04, 0x03}}}})
		if err != nil || r.Tokens[0].Kind != tds.TokenFedAuthInfo {
			t.Fatal(r.Tokens, err)
		}
	}
	wantUser(t, w.client(w.Issue(nodetest.Grant{User: alice})), alice)
}
