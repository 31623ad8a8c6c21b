package node_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/auth/kerberos/kerberostest"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// windowsSite is a node with a keytab, in a simulated domain.
type windowsSite struct {
	*nodetest.Node
	t      *testing.T
	domain *nodetest.Domain
	server *sandbox.Server
}

func newWindowsSite(t *testing.T) *windowsSite {
	d := nodetest.NewDomain(t)
	return &windowsSite{t: t, domain: d, server: d.Server(t, sandbox.Options{ServerName: "OLD", KeepEvents: 1000, Logins: map[string]sandbox.Login{
		nodetest.User: {Password: nodetest.Password}, "app": {Password: nodetest.Password, ExecuteOnly: true},
	}})}
}

func (w *windowsSite) config(mode configs.PoolingMode) *configs.Config {
	b := nodetest.Bucket("b", w.server, 4, "app1")
	b.ConnectionTimeout = new(5 * time.Minute)
	c := nodetest.Config(b)
	c.Kerberos, c.Proxy.Pooling, c.Proxy.LoginTimeout, c.Auth.ReverifyAfter = w.domain.Kerberos, mode, 5*time.Minute, time.Hour
	return c
}

func (w *windowsSite) token(user string) []byte {
	token, _ := w.domain.Token(kerberostest.Login{User: user, SPN: nodetest.NodeSPN})
	return token
}

// connect logs a client in. If the login fails, it returns the text of all errors.
func (w *windowsSite) connect(token []byte, encryption tds.Encryption) (c *tdstest.Client, failure string) {
	l := login("app1")
	l.UserName, l.Password, l.ServerName, l.SSPI = "", "", "sluice.example", token
	l.OptionFlags2 |= tds.LoginIntegratedSecurity
	c = w.Dial(w.t)
	if err := c.Connect(tdstest.ClientConfig{Encryption: encryption, TLS: &tls.Config{InsecureSkipVerify: true}, Login: l}); err != nil {
		return c, fmt.Sprint(err, c.Login.Errors())
	}
	return c, ""
}

func (w *windowsSite) client(user string) *tdstest.Client {
	w.t.Helper()
	c, failure := w.connect(w.token(user), tds.EncryptOn)
	if failure != "" {
		w.t.Fatalf("%s: %s", user, failure)
	}
	return c
}

func (w *windowsSite) wantRefused(token []byte, words string) {
	w.t.Helper()
	if _, failure := w.connect(token, tds.EncryptOn); !strings.Contains(failure, words) {
		w.t.Errorf("the login got %q, want %q", failure, words)
	}
}

func wantServerLogin(t *testing.T, c *tdstest.Client, want string) {
	t.Helper()
	r, err := c.Query("SELECT SUSER_SNAME()")
	if err != nil {
		t.Fatal(err)
	}
	if rows, _ := tds.Texts(r.Message.Payload, c.Version, false); len(rows) != 1 || rows[0] != want {
		t.Errorf("the server sees %q (%v), want %s", rows, r.Err(), want)
	}
}

func TestKerberosClientsShareConnections(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := newWindowsSite(t)
		w.Node = nodetest.Start(t, w.config(mode))
		for range 6 {
			for _, user := range []string{"alice", "bob"} {
				c := w.client(user)
				wantServerLogin(t, c, `SLUICE\`+user)
				if mode == configs.PoolingSession {
					_ = c.Close()
					nodetest.Eventually(t, "the connection is idle", func() bool { return w.Clients() == 0 && w.InUse() == 0 })
				}
			}
		}
		if got := w.domain.Requests(); got != 3 {
			t.Errorf("the KDC got %d requests, want a login and two delegations", got)
		}
		if got := w.server.TotalLogins(); got >= 12 {
			t.Errorf("12 clients caused %d server logins", got)
		}
	})
}

func TestKerberosRefusals(t *testing.T) {
	t.Parallel()
	w := newWindowsSite(t)
	c := w.config(configs.PoolingTransaction)
	c.Auth.ReverifyAfter = 0
	c.Users = []configs.UserRule{{User: "node@*", Databases: []string{"other"}}}
	w.Node = nodetest.Start(t, c)
	token := w.token("alice")
	alice, _ := w.connect(token, tds.EncryptOn)
	wantServerLogin(t, alice, `SLUICE\alice`)

	w.wantRefused(token, "already used")
	w.wantRefused(w.token("admin"), "sensitive")
	w.wantRefused(w.token("node"), "not allowed")
	if _, failure := w.connect(w.token("alice"), tds.EncryptOff); !strings.Contains(failure, "Encrypt=True") {
		t.Errorf("with login-only encryption: %q", failure)
	}

	w.domain.SetFaults(kerberostest.Faults{Down: true})
	w.wantRefused(w.token("bob"), "no KDC of SLUICE.TEST is reachable")
	wantServerLogin(t, alice, `SLUICE\alice`)
	if _, h := w.Health(t); h.Status != "degraded" || !strings.Contains(strings.Join(h.Problems(), " "), "kdc unreachable") {
		t.Errorf("without a KDC, the health is %+v", h)
	}

	w.domain.SetFaults(kerberostest.Faults{})
	w.domain.Change("alice", func(a *kerberostest.Account) { a.Disabled = true })
	w.wantRefused(w.token("alice"), "disabled")
	wantServerLogin(t, w.client("bob"), `SLUICE\bob`)
}

func TestTicketForTheServerIsRelayed(t *testing.T) {
	t.Parallel()
	d := nodetest.NewDomain(t)
	w := &windowsSite{t: t, domain: d, server: nodetest.Server(t, sandbox.Options{SSPI: &sandbox.SSPI{
		Verify: func(token []byte, _ *tls.ConnectionState) (string, []byte, error) {
			user, _, err := d.Verify("sql", token, "")
			return user, nil, err
		},
	}})}
	w.Node = nodetest.Start(t, w.config(configs.PoolingTransaction))
	token, _ := d.Token(kerberostest.Login{User: "admin", SPN: "sql"})
	c, failure := w.connect(token, tds.EncryptOn)
	if failure != "" {
		t.Fatal(failure)
	}
	wantServerLogin(t, c, "admin@SLUICE.TEST")
	if log := w.Log.String(); !strings.Contains(log, "register the SPN") {
		t.Errorf("the log has no hint:\n%s", log)
	}
}

func (w *windowsSite) writeKeytab(path string, contents []byte) {
	if err := os.WriteFile(path, contents, 0o600); err != nil {
		w.t.Fatal(err)
	}
}

// TestReplaceTheKeytab follows the procedure in the manual.
func TestReplaceTheKeytab(t *testing.T) {
	t.Parallel()
	w := newWindowsSite(t)
	w.Node = nodetest.Start(t, w.config(configs.PoolingTransaction))
	used, cached, old := w.token("alice"), w.token("alice"), w.domain.Keytab("node")
	alice, _ := w.connect(used, tds.EncryptOn)
	w.domain.Change("node", (*kerberostest.Account).ChangePassword)

	path := w.domain.Kerberos.KeytabFile
	w.writeKeytab(path, old[:20])
	if w.Next = w.config(configs.PoolingTransaction); w.Reload() == nil {
		t.Error("a truncated keytab was loaded")
	}
	w.writeKeytab(path, append(old, w.domain.Keytab("node")[2:]...))
	w.ReloadWith(t, w.config(configs.PoolingTransaction))
	wantServerLogin(t, alice, `SLUICE\alice`)
	wantServerLogin(t, w.client("bob"), `SLUICE\bob`)
	if _, failure := w.connect(cached, tds.EncryptOn); failure != "" {
		t.Errorf("a ticket with the old key: %s", failure)
	}
	w.wantRefused(used, "already used")
}

func TestMappedKerberosClients(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		w := newWindowsSite(t)
		w.domain.Add(kerberostest.Account{Name: "sales"})
		w.domain.Add(kerberostest.Account{Name: "carol", RID: 1003, Groups: []uint32{nodetest.Sales}})
		w.domain.Change("node", func(a *kerberostest.Account) { a.DelegatesTo = nil })
		c := w.config(mode)
		c.Buckets[0].KeytabFile, c.Buckets[0].MaxConnections = c.Kerberos.KeytabFile, 6
		c.Auth.Mode, c.Auth.Users = configs.AuthMapped, []configs.User{
			{Principal: "CAROL@sluice.test", BackendUser: nodetest.User, BackendPassword: nodetest.Password},
			{Group: kerberostest.SID(nodetest.Sales), BackendKeytabFile: w.domain.KeytabFile("sales")},
			{Principal: "admin@SLUICE.TEST"},
			{User: "bob@SLUICE.TEST", Password: "secret"},
		}
		w.Node = nodetest.Start(t, c)
		for user, want := range map[string]string{"carol": nodetest.User, "alice": `SLUICE\sales`, "admin": `SLUICE\node`} {
			wantServerLogin(t, w.client(user), want)
		}
		w.wantRefused(w.token("bob"), "bob@SLUICE.TEST") // bob's entry in auth.users is for a password login
		w.wantRefused([]byte("NTLMSSP\x00"), "NTLM")
		w.domain.Change("alice", func(a *kerberostest.Account) { a.Groups = nil })
		w.wantRefused(w.token("alice"), "alice@SLUICE.TEST")

		for user, accepted := range map[string]bool{"bob@SLUICE.TEST": true, "admin@SLUICE.TEST": false, "": false} {
			l, client := login("app1"), w.Dial(t)
			if l.UserName, l.Password = user, ""; accepted {
				l.Password = "secret"
			}
			if err := client.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: l}); (err == nil) != accepted {
				t.Errorf("the SQL login %q: %v", user, err)
			} else if accepted {
				wantServerLogin(t, client, `SLUICE\node`)
			}
		}
	})
}

func TestKerberosClientsFollowTheirDatabase(t *testing.T) {
	t.Parallel()
	for mode, want := range map[configs.AuthMode]string{configs.AuthPassthrough: `SLUICE\alice`, configs.AuthMapped: `SLUICE\node`} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			w := newWindowsSite(t)
			next := w.domain.Server(t, sandbox.Options{ServerName: "NEW"})
			config := func(owner int) *configs.Config {
				c := w.config(configs.PoolingTransaction)
				c.Buckets = append(c.Buckets, c.Buckets[0])
				c.Buckets[1].ID, c.Buckets[1].Port, c.Buckets[1-owner].Databases = "new", next.Addr().(*net.TCPAddr).Port, nil
				c.Buckets[0].Username, c.Buckets[0].Password, c.Buckets[1].KeytabFile = nodetest.User, nodetest.Password, c.Kerberos.KeytabFile
				c.Auth.Mode, c.Auth.Users = mode, []configs.User{{Group: kerberostest.SID(nodetest.Sales)}}
				return c
			}
			w.Node = nodetest.Start(t, config(0))
			c := w.client("alice")
			wantServer(t, c, "OLD")
			w.Next = config(1)
			if _, err := w.ReloadAndDescribe(0, "app1=new"); err != nil {
				t.Fatal(err)
			}
			wantServer(t, c, "NEW")
			wantServerLogin(t, c, want)
		})
	}
}

func TestBucketLogsInWithAKeytab(t *testing.T) {
	t.Parallel()
	w := newWindowsSite(t)
	c := w.config(configs.PoolingTransaction)
	path := w.domain.KeytabFile("alice")
	c.Buckets[0].KeytabFile, c.Buckets[0].MinIdle = path, new(1)
	c.Proxy.HealthCheckInterval = 100 * time.Millisecond
	c.Directory.Query = "SELECT 'app1', 'b' WHERE SUSER_SNAME() = 'SLUICE\\node'"
	c.Directory.ConnectionString = configs.Secret(fmt.Sprintf("Server=127.0.0.1,%d;Database=app1;Integrated Security=SSPI", c.Buckets[0].Port))
	w.Node = nodetest.Start(t, c)
	w.awaitLogin(`SLUICE\alice`)
	w.writeKeytab(path, w.domain.Keytab("bob"))
	w.ReloadWith(t, c)
	w.awaitLogin(`SLUICE\bob`)
}

func (w *windowsSite) awaitLogin(user string) {
	w.t.Helper()
	nodetest.Eventually(w.t, "a server login of "+user, func() bool {
		return slices.ContainsFunc(w.server.Events(), func(e sandbox.Event) bool { return e.User == user })
	})
}

func TestBucketReadsProceduresWithAKeytab(t *testing.T) {
	t.Parallel()
	w := newWindowsSite(t)
	c := w.config(configs.PoolingTransaction)
	c.Buckets[0].KeytabFile, c.Buckets[0].MinIdle = w.domain.KeytabFile("bob"), new(0)
	w.Node = nodetest.Start(t, c)
	if _, err := nodetest.Conn(t, nodetest.DSN(w.server.Addr(), "app1")).ExecContext(t.Context(), "CREATE PROCEDURE p AS SELECT 1"); err != nil {
		t.Fatal(err)
	}
	l, client := login("app1"), w.Dial(t)
	l.UserName = "app"
	if err := client.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: l}); err != nil {
		t.Fatal(err)
	}
	run(t, client, "EXEC p")
	w.awaitLogin(`SLUICE\bob`)
}
