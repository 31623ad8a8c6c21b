package node_test

import (
	"net"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// problem is the test case for one reason in package remedy, such as a pin reason. The attempt in the
// cause field must produce the symptom. Each attempt in fixes follows one remedy, and must not produce
// it.
type problem struct {
	reason string
	schema []string
	server tdstest.Script // if set, a scripted server that replaces the emulator
	cause  attempt
	fixes  map[string]attempt // by the remedy's text
	// symptom reports whether the problem has occurred in a trial. If it is nil, the test looks for a
	// client that keeps its connection, and for this reason's remedies in SHOW POOLING.
	symptom func(*trial) bool
}

// attempt is a node's configuration and the actions of one client. It defaults to transaction pooling.
type attempt struct {
	config  func(*configs.Config)
	login   func(*tds.Login7)
	batches []string
	then    func(*trial)
}

func batches(texts ...string) attempt { return attempt{batches: texts} }

// with returns the attempt with a further change of the configuration.
func (a attempt) with(change func(*configs.Config)) attempt {
	first := a.config
	a.config = func(c *configs.Config) {
		if first != nil {
			first(c)
		}
		change(c)
	}
	return a
}

// trial is an attempt in progress.
type trial struct {
	observedClient
	node     *nodetest.Node
	login    tds.Login7
	loginErr error
	last     tdstest.Response // the latest response, which problem.symptom may examine
}

// executeOnly is a login without VIEW DEFINITION.
const executeOnly = "app"

func (p *problem) try(t *testing.T, a attempt) *trial {
	t.Helper()
	c := nodetest.ConsoleConfig(p.startServer(t))
	c.Proxy.Pooling, c.Pool.IdentityHold = configs.PoolingTransaction, 0
	if p.server != nil {
		c.Pool.ResetCheck, c.Pool.Procedures, c.BackendTLS.Mode = false, configs.ProceduresTrust, configs.BackendTLSOff
	}
	if a.config != nil {
		a.config(c)
	}
	r := &trial{node: nodetest.Start(t, c), login: tds.Login7{UserName: nodetest.User, Password: nodetest.Password, Database: "app1", AppName: "shop", HostName: "till-1"}}
	if a.login != nil {
		a.login(&r.login)
	}
	r.observedClient = observedClient{r.node.Dial(t), t}
	r.loginErr = r.connect(r.Client)
	for _, text := range a.batches {
		r.mustQuery(r.Client, text)
	}
	if a.then != nil {
		a.then(r)
	}
	return r
}

func (p *problem) startServer(t *testing.T) configs.Bucket {
	if p.server != nil {
		addr, err := net.ResolveTCPAddr("tcp", tdstest.NewServerOn(t, testnet.Listen(t), p.server).Addr())
		if err != nil {
			t.Fatal(err)
		}
		return configs.Bucket{ID: "b1", Host: addr.IP.String(), Port: addr.Port, MaxConnections: 4}
	}
	s := nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{
		nodetest.User: {Password: nodetest.Password}, executeOnly: {Password: nodetest.Password, ExecuteOnly: true},
	}})
	if len(p.schema) > 0 {
		direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
		mustExec(t, direct, p.schema...)
	}
	return nodetest.Bucket("b1", s, 4, "app1")
}

func (r *trial) connect(c *tdstest.Client) error {
	return c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: r.login})
}

// query returns a batch's response, which may contain errors.
func (r *trial) query(c *tdstest.Client, text string) tdstest.Response {
	r.t.Helper()
	response, err := c.Query(text)
	if err != nil {
		r.t.Fatalf("%.100s: %v (login: %v)", text, err, r.loginErr)
	}
	return response
}

func (r *trial) mustQuery(c *tdstest.Client, text string) tdstest.Response {
	r.t.Helper()
	response := r.query(c, text)
	if response.Err() != nil {
		r.t.Fatalf("%.100s: %v", text, response.Err())
	}
	return response
}

// confirm runs the attempt that causes the problem, and waits for the symptom.
func (p *problem) confirm(t *testing.T) {
	r := p.try(t, p.cause)
	if p.symptom != nil {
		nodetest.Eventually(t, "the problem shows", func() bool { return p.symptom(r) })
		return
	}
	console := r.node.Console(t, configs.RoleStats)
	nodetest.Eventually(t, "SHOW POOLING gives the remedies", func() bool {
		return slices.ContainsFunc(nodetest.Rows(t, console, "SHOW POOLING"), func(row map[string]string) bool {
			return row["backends"] == "1" && strings.HasPrefix(row["what_helps"], remedy.For(p.reason))
		})
	})
}

// follow waits until a remedy has removed the problem.
func (p *problem) follow(t *testing.T, fix attempt) {
	r := p.try(t, fix)
	if r.loginErr != nil {
		t.Fatal(r.loginErr)
	}
	nodetest.Eventually(t, "the problem is gone", func() bool {
		if p.symptom != nil {
			return !p.symptom(r)
		}
		return r.node.InUse() == 0 && r.node.Clients() == 1
	})
}

// Each problem occurs without a remedy, and each of its remedies removes it.
func TestRemedies(t *testing.T) {
	t.Parallel()
	for _, p := range problems() {
		t.Run(p.reason, func(t *testing.T) {
			t.Parallel()
			t.Run("cause", nodetest.Virtual(p.confirm))
			for text, fix := range p.fixes {
				t.Run(text, nodetest.Virtual(func(t *testing.T) { p.follow(t, fix) }))
			}
		})
	}
}

// separateRemedyTests lists separate tests for remedies whose setup does not fit the attempt type.
var separateRemedyTests = map[[2]string]func(*testing.T){
	{"integrated_security", "Set kerberos.keytab_file, and let the clients use Kerberos."}: TestKerberosClientsShareConnections,
	{"federated_authentication", "Set auth.pool_entra_id: true."}:                          TestEntraClientsSharePoolsByIdentity,
}

func TestEveryRemedyHasACase(t *testing.T) {
	t.Parallel()
	cases := map[[2]string]bool{}
	for c := range separateRemedyTests {
		cases[c] = true
	}
	for _, p := range problems() {
		for text := range p.fixes {
			cases[[2]string{p.reason, text}] = true
		}
	}
	for reason, text := range remedy.All() {
		if !cases[[2]string{reason, text}] {
			t.Errorf("%s: no case follows %q", reason, text)
		}
		delete(cases, [2]string{reason, text})
	}
	for c := range cases {
		t.Errorf("%s: %q is not a remedy", c[0], c[1])
	}
}
