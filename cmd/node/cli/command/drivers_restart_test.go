package command

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// Applications with idle connections do not notice a node restart: the driver reconnects and
// recovers its session.
func TestDriversGoOnAfterARestart(t *testing.T) {
	needsEmbedded(t, "it starts its own server with fixed logins and databases")
	suites := driverSuites(driversPython(t))
	for name, needs := range map[string]string{"dotnet": "dotnet", "jdbc": "jdbc", "jdbc-11.2": "jdbc"} {
		for _, encrypt := range []string{"off", "on"} {
			t.Run(name+"/encrypt="+encrypt, func(t *testing.T) {
				t.Parallel()
				suites[slices.IndexFunc(suites, func(s driverSuite) bool { return s.name == needs })].require(t)
				r := startRestartableNode(t)
				dsn := fmt.Sprintf("tds://%s:%s@%v/app1?database2=app2&encrypt=%s", nodetest.User, nodetest.Password, r.node.TDS(), encrypt)
				out, err := r.runWithRestarts(driverCases(t, dsn, name, "restart/"))
				if err != nil || !strings.Contains(out, "restarts, 0 errors") {
					t.Errorf("%v\n%s", err, out)
				}
			})
		}
	}
}

// restarted is a node that restarts at a client's request.
type restarted struct {
	t               *testing.T
	server          *sandbox.Server
	node            *nodetest.Node
	port            int                // the same across restarts
	restartURL      string             // where a client requests a restart
	restartRequests chan chan struct{} // restart requests; the inner channel is closed when the node is back
}

func startRestartableNode(t *testing.T) *restarted {
	r := &restarted{t: t, server: nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}}), port: nodetest.Port(t), restartRequests: make(chan chan struct{})}
	r.start()
	web := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		back := make(chan struct{})
		r.restartRequests <- back
		<-back
	}))
	t.Cleanup(web.Close)
	r.restartURL = web.URL
	return r
}

func (r *restarted) start() {
	c := nodetest.Config(nodetest.Bucket("bucket-001", r.server, 5, "app1", "app2"))
	c.Proxy.Pooling, c.Proxy.ListenPort, c.BackendTLS.Mode = configs.PoolingTransaction, r.port, configs.BackendTLSOff
	c.Recovery.Key = "MDEyMzQ1Njc4OWFiY2RlZg=="
	r.node = nodetest.Start(r.t, c)
}

// runWithRestarts runs a command, and restarts the node whenever the command requests it.
func (r *restarted) runWithRestarts(cmd *exec.Cmd) (out string, err error) {
	cmd.Env = append(cmd.Environ(), "TDS_RESTART="+r.restartURL)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		var b []byte
		b, err = cmd.CombinedOutput()
		out = string(b)
	}()
	for {
		select {
		case back := <-r.restartRequests:
			r.node.End(func() { r.node.Drain() })
			r.start()
			close(back)
		case <-ended:
			return out, err
		}
	}
}
