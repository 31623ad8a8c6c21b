package command

import (
	"bytes"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// bulkDrivers are the drivers whose suites implement the pattern "bulk".
var bulkDrivers = []string{"go-mssqldb", "tedious", "mssql", "pymssql", "SqlClient", "tiberius"}

// Some drivers send extra requests on a process's first connection. For example, pyodbc asks for type
// information. So this test runs each client in its own process, as in production, against a newly
// started node. An idle client must hold no server connection, whether it has only connected or has
// run its workload.
func TestDriversInSeparateProcessesHoldNoConnection(t *testing.T) {
	t.Parallel()
	needsEmbedded(t, "it starts a new server for each driver")
	const processes = 3
	suites := driverSuites(driversPython(t))
	for _, d := range pinDrivers {
		pattern := "transactions"
		if _, lacking := d.lacks[pattern]; lacking {
			pattern = "parameters"
		}
		// A stage runs a workload pattern, and leaves the client idle just before the statement that
		// contains idleBefore. Every pattern starts with DROP TABLE. It ends with COUNT(*), or by
		// disconnecting.
		type stage struct {
			name, pattern, idleBefore string
			inserts                   bool
			processes                 int
		}
		stages := []stage{{"connected", pattern, "DROP TABLE", false, processes}, {"finished", pattern, "COUNT(*)", true, processes}}
		for _, other := range []string{"prepared", "bulk"} {
			if _, lacking := d.lacks[other]; !lacking && (other != "bulk" || slices.Contains(bulkDrivers, d.name)) {
				stages = append(stages, stage{other, other, "COUNT(*)", true, 1})
			}
		}
		for _, stage := range stages {
			t.Run(d.name+"/"+stage.name, func(t *testing.T) {
				t.Parallel()
				suites[slices.IndexFunc(suites, func(s driverSuite) bool { return s.name == d.suite })].require(t)
				c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), processes, "app1"))
				c.Proxy.Pooling, c.BackendTLS.Mode, c.Log.Level = configs.PoolingTransaction, configs.BackendTLSOff, "info"
				n := nodetest.Start(t, c)
				for range stage.processes {
					r := newIdlingRelay(t, n.TDS(), stage.idleBefore)
					out := r.runUntilIdle(t, d.suite, "pattern/"+d.name+"/"+stage.pattern)
					if r.inserted.Load() != stage.inserts {
						t.Fatalf("the process inserted rows: %v, want %v\n%s", r.inserted.Load(), stage.inserts, out)
					}
				}
				nodetest.Eventually(t, "idle clients hold no connection", func() bool { return n.Gauges().InUse() == 0 })
				if n.Clients() < stage.processes {
					t.Errorf("%d clients are connected, want at least %d", n.Clients(), stage.processes)
				}
			})
		}
	}
}

// idlingRelay turns a driver's process into an idle client. It forwards requests until one
// contains a given text, and keeps the connections to the node open until the test ends.
// The node therefore never sees what the driver sends when it closes, such as a rollback.
type idlingRelay struct {
	listener net.Listener
	idle     chan struct{} // closed when the request with the given text arrives
	inserted atomic.Bool   // a request with INSERT was forwarded
}

func newIdlingRelay(t *testing.T, node net.Addr, idleBefore string) *idlingRelay {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &idlingRelay{listener: l, idle: make(chan struct{})}
	becomeIdle := sync.OnceFunc(func() { close(r.idle) })
	marker, insert := tds.AppendUTF16(nil, idleBefore), tds.AppendUTF16(nil, "INSERT")
	forward := func(server, client net.Conn) {
		for buf := make([]byte, tds.MaxPacketSize); ; {
			n, err := client.Read(buf) // one read is enough: the requests are short, and only the login is encrypted
			if err != nil {
				return
			}
			packet := buf[:n]
			if bytes.Contains(packet, marker) {
				becomeIdle()
				return
			}
			if bytes.Contains(bytes.ToUpper(packet), insert) {
				r.inserted.Store(true)
			}
			if _, err := server.Write(packet); err != nil {
				return
			}
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			defer client.Close() // runs when the listener is closed
			server, err := net.Dial("tcp", node.String())
			if err != nil {
				t.Error(err)
				return
			}
			defer server.Close()
			wg.Go(func() { forward(server, client) })
			wg.Go(func() { _, _ = io.Copy(client, server) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		wg.Wait()
	})
	return r
}

// runUntilIdle runs one case in a new process, which it ends once the client is idle.
func (r *idlingRelay) runUntilIdle(t *testing.T, suite, name string) (output string) {
	t.Helper()
	var out bytes.Buffer
	cmd := driverCases(t, plainDSN(r.listener.Addr()), suite, name)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "TDS_PATTERN_TURNS=1"), &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case <-r.idle:
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) // the process group contains run.sh and the driver
		<-ended                                             //nolint:errcheck // it was terminated
	case err := <-ended:
		if err != nil || out.Len() == 0 {
			t.Fatalf("%s: %v\n%s", name, err, &out)
		}
	}
	return out.String()
}
