package node_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// The second command waits for a transaction that never ends.
const blockedScript = "PAUSE DATABASE app3\nPAUSE DATABASE app1 600\nPAUSE DATABASE app2\nDISABLE old"

func startBlocked(t *testing.T) *twoServers {
	t.Helper()
	w := startWithConsole(t, configs.PoolingTransaction, nil)
	c := w.client("app1")
	run(t, c, "CREATE TABLE t (n int)")
	run(t, c, "BEGIN TRAN INSERT t VALUES (1)")
	return w
}

func (w *twoServers) awaitPauses(count int) {
	w.t.Helper()
	nodetest.Eventually(w.t, "the script waits", func() bool { return len(w.Status().Pauses.List()) == count })
}

func TestInterruptedScriptSaysWhatRemainsPaused(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ script, want string }{
		"databases": {blockedScript, `not run: 2. Still paused on this node: database "app3", database "app1".`},
		"list":      {"PAUSE DATABASE app1, app3 600", `not run: 0. Still paused on this node: database "app1", database "app3".`},
		"bucket":    {"PAUSE old 600; PAUSE new", `not run: 1. Still paused on this node: bucket "old".`},
		"fleet":     {"FLEET PAUSE old 600", `not run: 0. Still paused on this node: bucket "old".`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := startBlocked(t)
			web, err := adminclient.New(adminclient.Options{Address: w.Addr("health").String(), User: configs.RoleOperator, Password: nodetest.Password})
			if err != nil {
				t.Fatal(err)
			}
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			done := make(chan error, 1)
			go func() {
				tables, err := web.Script(ctx, testwait.Timeout, tt.script)
				if rows := status.Rows(tables...); name == "list" && (len(rows) != 2 || rows[0]["active"] == "0") {
					t.Errorf("the open transaction is denied: %v", rows)
				}
				done <- err
			}()
			nodetest.Eventually(t, "the script waits", func() bool {
				return len(w.Status().Pauses.List()) == 2 ||
					slices.ContainsFunc(w.Status().Buckets(), func(b status.Bucket) bool { return b.Gauges.Paused.Load() == 1 })
			})
			interrupt()
			if err := <-done; err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v, want %s", err, tt.want)
			}
		})
	}
}

func TestSQLClientInterruptsAScript(t *testing.T) {
	t.Parallel()
	w := startBlocked(t)
	c, l := w.dial(), login("sluice")
	l.UserName, l.Password = configs.RoleOperator, nodetest.Password
	if r, err := c.SendLogin(l); err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	sendBatch(t, c, blockedScript, 0)
	w.awaitPauses(2)
	if err := c.Attention(); err != nil {
		t.Fatal(err)
	}
	if r, err := c.Read(); err != nil || r.Err() == nil || !strings.Contains(r.Err().Error(), "Still paused") {
		t.Fatal(err, r.Err())
	}
	r, err := c.Read()
	if d, _ := r.Done(); err != nil || d.Status != tds.DoneAttention {
		t.Fatal(d, err)
	}
	if r, err := c.Query("SHOW PAUSES"); err != nil || r.Rows != 2 {
		t.Errorf("%d pauses, %v", r.Rows, err)
	}
	nodetest.Eventually(t, "the log has the interruption", func() bool {
		return strings.Contains(w.Log.String(), `msg="console command interrupted" command="PAUSE DATABASE app1 600" not_run=2`)
	})
	w.awaitPauses(2)
}

func TestScriptOutlivesItsConnection(t *testing.T) {
	t.Parallel()
	const script = "PAUSE DATABASE app1 600\nPAUSE DATABASE app2"
	for _, how := range []string{"HTTP half-close", "HTTP close", "TDS half-close", "TDS close"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			w := startWithConsole(t, configs.PoolingTransaction, nil)
			slow := w.client("app1")
			run(t, slow, "CREATE TABLE t (n int)")
			run(t, slow, "BEGIN TRAN INSERT t VALUES (1)")
			send := postScript
			if strings.HasPrefix(how, "TDS") {
				send = sendScript
			}
			conn, response := send(w, script)
			leave, reads := conn.Close, strings.HasSuffix(how, "half-close")
			if reads {
				leave = conn.(interface{ CloseWrite() error }).CloseWrite
			}
			if err := leave(); err != nil {
				t.Fatal(err)
			}
			w.awaitPauses(1)
			w.command("PAUSE USER nobody FORCE", "<nil>$") // gives the node time to notice the end of the stream
			run(t, slow, "COMMIT")
			w.awaitPauses(3)
			if reads {
				if err := response(); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// postScript sends commands over HTTP. The function reads the response, and returns its error.
func postScript(w *twoServers, script string) (net.Conn, func() error) {
	address := w.Addr("health").String()
	conn, err := new(net.Dialer).DialContext(w.t.Context(), "tcp", address)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = conn.Close() })
	r, err := http.NewRequestWithContext(w.t.Context(), http.MethodPost, "http://"+address+"/debug/console", strings.NewReader(script))
	if err != nil {
		w.t.Fatal(err)
	}
	r.SetBasicAuth(configs.RoleOperator, nodetest.Password)
	if err := r.Write(conn); err != nil {
		w.t.Fatal(err)
	}
	return conn, func() error {
		text, err := io.ReadAll(conn)
		if err == nil && !strings.HasPrefix(string(text), "HTTP/1.1 200") {
			err = fmt.Errorf("got %q", text)
		}
		return err
	}
}

// sendScript is postScript for a SQL client.
func sendScript(w *twoServers, script string) (net.Conn, func() error) {
	c, l := w.dial(), login("sluice")
	l.UserName, l.Password = configs.RoleOperator, nodetest.Password
	if r, err := c.SendLogin(l); err != nil || r.Err() != nil {
		w.t.Fatal(err, r.Err())
	}
	sendBatch(w.t, c, script, 0)
	return c.Conn(), func() error {
		r, err := c.Read()
		if err != nil {
			return err
		}
		return r.Err()
	}
}
