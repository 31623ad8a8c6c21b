//go:build linux

package windows

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"net/url"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/internal/testing/testdriver"
)

// client is one connection of go-mssqldb.
type client struct {
	*sql.Conn
	socket *net.TCPConn
}

func dsn(addr string, options url.Values) *url.URL {
	query := url.Values{"database": {database}, "encrypt": {"true"}, "TrustServerCertificate": {"true"}, "dial timeout": {"180"}}
	for key, value := range options {
		query[key] = value
	}
	return &url.URL{Scheme: "sqlserver", User: url.UserPassword(user, password), Host: addr, RawQuery: query.Encode()}
}

// connect logs in, and disconnects when the test ends.
func connect(t *testing.T, dsn *url.URL) *client {
	t.Helper()
	connector, err := mssql.NewConnector(dsn.String())
	check(t, err)
	c := &client{}
	connector.Dialer = c
	db := testdriver.OpenDB(connector)
	ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
	defer cancel()
	c.Conn, err = db.Conn(ctx)
	check(t, err)
	t.Cleanup(func() {
		_ = c.socket.Close() // ends a request in progress
		_ = c.Close()
		_ = db.Close()
	})
	return c
}

func (s *site) connect(t *testing.T, application string) *client {
	t.Helper()
	return connect(t, dsn(loopback(s.ports.TDS), url.Values{"app name": {application}}))
}

// DialContext keeps the socket, so that a test can close it during a request.
func (c *client) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	socket, err := new(net.Dialer).DialContext(ctx, network, addr)
	c.socket, _ = socket.(*net.TCPConn)
	return socket, err
}

func (c *client) try(ctx context.Context, batch string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*hangTimeout)
	defer cancel()
	_, err := c.ExecContext(ctx, batch)
	return err
}

func (c *client) exec(t *testing.T, batch string) {
	t.Helper()
	check(t, c.try(t.Context(), batch))
}

func (c *client) number(t *testing.T, query string) (n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
	defer cancel()
	check(t, c.QueryRowContext(ctx, query).Scan(&n))
	return n
}

// checkServes runs a query whose request and response are larger than a socket's buffer.
func (c *client) checkServes(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
	defer cancel()
	sent, got := strings.Repeat("größer ", 50000), ""
	check(t, c.QueryRowContext(ctx, "SELECT @p1", sent).Scan(&got))
	if got != sent {
		t.Fatalf("sent %d bytes, and got %d others", len(sent), len(got))
	}
}

func checkServesFreeTDS(t *testing.T, port int) {
	t.Run("FreeTDS", func(t *testing.T) {
		if _, err := exec.LookPath("tsql"); err != nil {
			t.Skip("tsql is not installed (Debian: freetds-bin)")
		}
		ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, "tsql", "-H", "127.0.0.1", "-p", strconv.Itoa(port), "-U", user, "-P", password, "-D", database, "-o", "q")
		cmd.Stdin = strings.NewReader("SELECT DB_NAME() + '/' + SUSER_SNAME()\ngo\n")
		out, err := cmd.CombinedOutput()
		check(t, err)
		checkContains(t, string(out), fmt.Sprint(database, "/", user))
	})
}

func checkContains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}
