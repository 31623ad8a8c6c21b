package node_test

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

const (
	logonRefused = 17892
	bannedHost   = "LAPTOP"
	banTrigger   = "CREATE TRIGGER gate ON ALL SERVER FOR LOGON AS IF HOST_NAME() = '" + bannedHost + "' ROLLBACK"
	readPay      = "SELECT COUNT(*) FROM pay"
)

// logonRig is a node with a server that refuses bannedHost. The embedded server lists logon triggers, but runs none.
type logonRig struct {
	t      *testing.T
	server *sandbox.Server
	node   *nodetest.Node
	direct *sql.Conn
}

func newLogonRig(t *testing.T, triggers ...string) logonRig {
	s := nodetest.Server(t, sandbox.Options{RefusesHost: func(host string) bool { return host == bannedHost }})
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
	mustExec(t, direct, append(triggers, "CREATE TABLE pay (n int)")...)
	awaitSettledCatalog(t, direct)
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 3, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	return logonRig{t, s, nodetest.Start(t, c), direct}
}

func (r logonRig) from(host string) *sql.Conn {
	return r.node.Conn(r.t, "app1", "workstation id", host)
}

// loginErrors returns the numbers of the errors that a login from the host gets.
func (r logonRig) loginErrors(host string) []int32 {
	return nodetest.SQLErrors(r.node.Open(r.t, "app1", "workstation id", host).PingContext(r.t.Context()))
}

// loginsForVisits returns how many server logins it takes for ten computers to connect and read.
func (r logonRig) loginsForVisits() int {
	before := r.server.TotalLogins()
	for i := range 10 {
		mustExec(r.t, r.from(fmt.Sprint("desk-", i)), readPay, readPay)
	}
	return r.server.TotalLogins() - before
}

func TestLogonTriggerRefusesAComputer(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		r := newLogonRig(t, banTrigger)
		mustExec(t, r.from("office"), readPay, readPay)
		if got := r.loginsForVisits(); got > 11 {
			t.Errorf("ten new computers needed %d logins", got)
		}
		if got := r.loginErrors(bannedHost); !slices.Contains(got, logonRefused) {
			t.Errorf("the refused computer got errors %v", got)
		}
		if got := r.loginsForVisits(); got != 0 {
			t.Errorf("ten accepted computers needed %d logins", got)
		}
		if got := nodetest.One[string](t, r.from("desk-1"), backendHost); got != r.node.Config.Proxy.InstanceID {
			t.Errorf("a shared backend has the host name %q", got)
		}
	})
}

// The node knows of no trigger before a client uses a database.
func TestRefusedComputerThatComesFirstReadsNothing(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		r := newLogonRig(t, banTrigger)
		banned, desk := r.from(bannedHost), r.from("desk")
		mustExec(t, desk, readPay)
		if _, err := banned.ExecContext(t.Context(), readPay); !slices.Contains(nodetest.SQLErrors(err), logonRefused) {
			t.Errorf("the refused computer got %v", err)
		}
		mustExec(t, desk, readPay)
	})
}

func TestNewLogonTriggerAppliesToNewClients(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		r := newLogonRig(t)
		connected := r.from(bannedHost)
		work := func() {
			for range 5 {
				mustExec(t, connected, readPay)
				testwait.Pause(t.Context(), time.Second)
			}
		}
		work()
		mustExec(t, r.direct, banTrigger)
		work()
		if got := r.loginErrors(bannedHost); !slices.Contains(got, logonRefused) {
			t.Errorf("a new client got errors %v", got)
		}
		r.server.SetRequestFault(sandbox.RequestFault{Rewrite: func(text string) string { // the embedded server cannot drop it
			return strings.ReplaceAll(text, "t.is_disabled = 0", "1 = 0")
		}})
		work()
		if got := r.loginsForVisits(); got > 1 { // one may check the password
			t.Errorf("%d logins after the trigger was dropped", got)
		}
	})
}

func TestHarmlessLogonTriggersCostNoLogin(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		r := newLogonRig(t, "CREATE TRIGGER rds_logon ON ALL SERVER WITH ENCRYPTION FOR LOGON AS PRINT HOST_NAME()",
			"CREATE TRIGGER apps ON ALL SERVER FOR LOGON AS IF APP_NAME() = 'Excel' ROLLBACK")
		mustExec(t, r.from("office"), readPay, readPay)
		if got := r.loginsForVisits(); got != 0 {
			t.Errorf("ten computers needed %d logins", got)
		}
	})
}

func TestLogonTriggerThatStoresTheHostNameGetsTheClients(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		r := newLogonRig(t, "CREATE TRIGGER mark ON ALL SERVER FOR LOGON AS DECLARE @h varbinary(128) SET @h = CAST(HOST_NAME() AS varbinary(128)) SET CONTEXT_INFO @h")
		mustExec(t, r.from("office"), readPay)
		desks := map[string]*sql.Conn{"desk-1": r.from("desk-1"), "desk-2": r.from("desk-2")}
		for range 2 {
			for host, c := range desks {
				if got := nodetest.One[string](t, c, backendHost); got != host {
					t.Errorf("%s has a backend of %s", host, got)
				}
			}
		}
	})
}
