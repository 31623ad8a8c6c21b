package command

import (
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// Drivers keep their connection after error 50003 or a server's login error, if the request was never
// sent. A client of go-mssqldb goes through each outage too.
func TestDriversStayConnectedInAnOutage(t *testing.T) {
	needsEmbedded(t, "it crashes the server")
	suites := driverSuites(driversPython(t))
	for _, name := range []string{"freetds", "odbc", "msodbc", "jdbc", "jtds"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			suites[slices.IndexFunc(suites, func(s driverSuite) bool { return s.name == name })].require(t)
			o := startOutages(t)
			out, err := runControlled(t, driverCases(t, plainDSN(o.node.TDS()), name, "outage/"), "TDS_OUTAGE", o.step)
			if err != nil || !strings.Contains(out, "stayed connected") {
				t.Errorf("a driver did not stay connected: %v", err)
			}
		})
	}
}

// runControlled runs a suite, and returns its output. An environment variable gives it a URL. The test's
// goroutine answers each request to that URL with the result of step for its path.
func runControlled(t *testing.T, cmd *exec.Cmd, variable string, step func(*testing.T, string) string) (string, error) {
	steps, replies := make(chan string, 1), make(chan string, 1)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		steps <- r.URL.Path
		fmt.Fprint(w, <-replies)
	}))
	defer web.Close()
	defer close(replies)
	cmd.Env = append(cmd.Environ(), variable+"="+web.URL)
	var out []byte
	ended := make(chan error, 1)
	go func() {
		var err error
		out, err = cmd.CombinedOutput()
		ended <- err
	}()
	for {
		select {
		case path := <-steps:
			replies <- step(t, path)
		case err := <-ended:
			t.Logf("%s", out)
			return string(out), err
		}
	}
}

// outages is a node whose server becomes unavailable on request.
type outages struct {
	server *sandbox.Server
	config *configs.Config
	node   *nodetest.Node
	client *sql.Conn
}

func startOutages(t *testing.T) *outages {
	// A separate address keeps other connections from taking the port during an outage.
	o := &outages{server: nodetest.Server(t, sandbox.Options{Addr: "127.0.0.42:0"})}
	o.config = nodetest.Config(nodetest.Bucket("bucket-001", o.server, 3, "app1"))
	o.config.Buckets[0].Host = "127.0.0.42"
	o.config.Proxy.Pooling = configs.PoolingTransaction
	o.config.BackendTLS.Mode = configs.BackendTLSOff
	o.node = nodetest.Start(t, o.config)
	o.client = o.node.Conn(t, "app1")
	return o
}

func (o *outages) setQueueTimeout(t *testing.T, d time.Duration) {
	next := *o.config
	next.Proxy.QueueTimeout = d
	o.node.ReloadWith(t, &next)
}

// step begins or ends an outage. It returns a part of the error message that requests then get.
func (o *outages) step(t *testing.T, step string) (message string) {
	if step == "/end" {
		o.server.SetRole(sandbox.RolePrimary)
		if err := o.server.Restart(o.server.Addr().String()); err != nil {
			t.Fatal(err)
		}
		o.setQueueTimeout(t, testwait.Timeout)
		nodetest.One[int](t, o.client, "SELECT 1")
		return ""
	}
	nodetest.Eventually(t, "all connections are released", func() bool { return o.node.InUse() == 0 })
	o.setQueueTimeout(t, 20*time.Millisecond)
	if step == "/crash" {
		message = refusal.BackendUnavailable.Describe().Text
		if err := o.server.Crash(); err != nil {
			t.Fatal(err)
		}
	} else {
		message = " open" // in errors 954 and 4060
		o.server.SetRole(sandbox.RoleMirror)
	}
	nodetest.Eventually(t, "all connections are closed", func() bool { return o.node.Gauges().Open.Load() == 0 })
	nodetest.Eventually(t, "a wait expires in the outage", func() bool {
		_, err := o.client.ExecContext(t.Context(), "SELECT 1")
		return strings.Contains(fmt.Sprint(err), message)
	})
	return message
}
