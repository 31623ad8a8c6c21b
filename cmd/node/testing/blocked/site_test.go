package blocked

import (
	"crypto/rand"
	"flag"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// poolSize omits the connection that inspection reserves.
const poolSize = 3

var external = flag.Bool("blocked.external", false, "use the server in "+testserver.Variable)

func TestMain(m *testing.M) { nodetest.Main(m) }

// A site is a node, and a server with a new database.
type site struct {
	t                                 *testing.T
	address, user, password, database string
	version                           tds.Version // of the programs
	node                              *nodetest.Node
	dba                               *program // connected directly
}

func startSite(t *testing.T, v tds.Version) *site {
	s := &site{t: t, version: v, database: "sluice_locks_" + strings.ToLower(rand.Text()[:12])}
	if *external {
		s.useExternalServer()
	} else {
		server := nodetest.Server(t, sandbox.Options{RowLocks: true, Databases: []string{s.database}, Encryption: sandbox.EncryptionOff})
		s.address, s.user, s.password = server.Addr().String(), nodetest.User, nodetest.Password
	}
	s.dba = s.direct()
	for _, text := range schema {
		s.dba.run(text)
	}
	host, port, _ := net.SplitHostPort(s.address)
	bucket := configs.Bucket{ID: "main", Host: host, MaxConnections: poolSize + 1, Username: s.user, Password: configs.Secret(s.password), IgnoresErrors: true}
	bucket.Port, _ = strconv.Atoi(port)
	bucket.Databases = []string{s.database}
	c := nodetest.ConsoleConfig(bucket)
	c.Proxy.Pooling, c.Pool.InspectTransactions = "transaction", true
	c.TLS.Mode, c.BackendTLS.Mode = "off", configs.BackendTLSOff
	s.node = nodetest.Start(t, c)
	return s
}

// useExternalServer creates the database, which is dropped when the test ends.
func (s *site) useExternalServer() {
	dsn := testserver.DSN(s.t)
	if s.version == tds.V71 && testserver.TLS(dsn).Mode == configs.BackendTLSStrict {
		s.t.Skip("TDS 7.1 cannot be used with encrypt=strict")
	}
	s.address, s.user = testserver.Unencrypted(s.t, dsn), dsn.User.Username()
	s.password, _ = dsn.User.Password()
	master := s.connect(s.address, "master", tds.V74)
	if master.run("SELECT 1 WHERE CAST(SERVERPROPERTY('EngineEdition') AS int) = 5") != "" {
		s.t.Skip("Azure SQL Database would charge for the test's databases")
	}
	master.run("CREATE DATABASE " + s.database)
	s.t.Cleanup(func() {
		master.run("ALTER DATABASE " + s.database + " SET SINGLE_USER WITH ROLLBACK IMMEDIATE DROP DATABASE " + s.database)
	})
	master.run("ALTER DATABASE " + s.database + " SET ALLOW_SNAPSHOT_ISOLATION ON")
}

func (s *site) direct() *program { return s.connect(s.address, s.database, tds.V74) }

// program returns a client of the node, with autocommit off.
func (s *site) program() *program {
	p := s.connect(s.node.TDS().String(), s.database, s.version)
	p.run("SET IMPLICIT_TRANSACTIONS ON")
	return p
}

func (s *site) connect(address, database string, v tds.Version) *program {
	c, err := tdstest.Dial(address)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = c.Close() })
	p := &program{s.t, c}
	p.renewDeadline()
	login := tds.Login7{Version: v, OptionFlags2: tds.LoginODBC, UserName: s.user, Password: s.password, Database: database}
	p.must(c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login}))
	return p
}

// awaitSetAside waits until at least n requests are set aside.
func (s *site) awaitSetAside(n int) {
	s.t.Helper()
	testwait.Until(s.t, strconv.Itoa(n)+" requests that are set aside", func() bool {
		count := 0
		for _, session := range s.node.Sessions(s.t, "main") {
			if session.Wait.Reason == wait.Lock {
				count++
			}
		}
		return count >= n
	})
	console := s.node.Console(s.t, configs.RoleAdmin)
	testwait.Until(s.t, "these requests in SHOW BUCKETS", func() bool {
		count, _ := strconv.Atoi(nodetest.Rows(s.t, console, "SHOW BUCKETS")[0]["set_aside"])
		return count >= n
	})
}

// awaitServerWaits waits until at least n requests in the database wait for a lock on the server.
func (s *site) awaitServerWaits(n int) {
	s.t.Helper()
	testwait.Until(s.t, "lock waits on the server", func() bool {
		waits, _ := strconv.Atoi(s.dba.run("SELECT COUNT(*) FROM sys.dm_exec_requests WHERE wait_type LIKE 'LCK%' AND database_id = DB_ID()"))
		return waits >= n
	})
}

type program struct {
	t *testing.T
	*tdstest.Client
}

func (p *program) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// renewDeadline turns a hang into an error.
func (p *program) renewDeadline() { _ = p.Conn().SetDeadline(time.Now().Add(testwait.Timeout)) }

// run runs a batch that must succeed, and returns its rows.
func (p *program) run(text string) string {
	p.t.Helper()
	p.send(text)
	r := p.response()
	if err := r.Err(); err != nil {
		p.t.Fatalf("%s: %v", text, err)
	}
	return p.describe(r)
}

func (p *program) send(text string) {
	p.renewDeadline()
	p.must(p.Batch(text, 0))
}

// call sends an RPC. Each argument is a string, an int or an output.
func (p *program) call(proc tds.ProcID, args ...any) {
	const statusOffset = 1 // after the empty name (MS-TDS 2.2.6.6)
	var params []byte
	for _, a := range args {
		switch a := a.(type) {
		case string:
			params = rig.AppendTextParam(params, a)
		case int:
			params = rig.AppendIntParam(params, "", a)
		case output:
			at := len(params)
			params = rig.AppendIntParam(params, "", int(a))
			params[at+statusOffset] = tds.ParamByRef
		}
	}
	p.renewDeadline()
	p.must(p.RPC(tds.RPCHeader{ProcID: proc}, params, 0))
}

// output is an int parameter that the server returns.
type output int

func (p *program) response() tdstest.Response {
	p.t.Helper()
	p.renewDeadline()
	r, err := p.Read()
	p.must(err)
	return r
}

// describe returns the number of the response's first error, or else its rows, which have one column.
func (p *program) describe(r tdstest.Response) string {
	p.t.Helper()
	if errs := r.Errors(); len(errs) > 0 {
		return "error " + strconv.Itoa(int(errs[0].Number))
	}
	if r.Rows == 0 {
		return ""
	}
	payload := r.Message.Payload
	if i := slices.IndexFunc(r.Tokens, isReturnValue); i >= 0 { // tds.Texts cannot read output parameters
		payload = payload[:strings.LastIndex(string(payload), string(append([]byte{byte(tds.TokenReturnValue)}, r.Tokens[i].Body...)))]
	}
	rows, err := tds.Texts(payload, p.Version, false)
	p.must(err)
	return strings.Join(rows, " ")
}

func isReturnValue(t tdstest.Token) bool { return t.Kind == tds.TokenReturnValue }

// handleIn returns the first output parameter of a response.
func (p *program) handleIn(r tdstest.Response) int {
	p.t.Helper()
	i := slices.IndexFunc(r.Tokens, isReturnValue)
	if i < 0 {
		p.t.Fatalf("the response has no handle: %v", r.Err())
	}
	v, err := tds.DecodeReturnValue(r.Tokens[i].Body, p.Version, false)
	p.must(err)
	handle, _ := v.Int()
	return int(handle)
}
