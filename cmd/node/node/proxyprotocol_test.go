package node_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	mssql "github.com/microsoft/go-mssqldb"
	"github.com/pires/go-proxyproto"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testdriver"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/sandbox"
)

// balancer imitates a load balancer, which begins each connection with a PROXY header.
type balancer struct {
	t      *testing.T
	header string
}

func (b *balancer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	dial := testnet.DialHook(b.t)
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	c, err := dial(ctx, network, addr)
	if err == nil {
		_, err = io.WriteString(c, b.header)
	}
	return c, err
}

func proxyHeader(t *testing.T, version byte, command proxyproto.ProtocolVersionAndCommand) string {
	t.Helper()
	h := proxyproto.Header{
		Version: version, Command: command, TransportProtocol: proxyproto.TCPv4,
		SourceAddr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 4711}, DestinationAddr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1433},
	}
	if version == 2 { // load balancers such as Amazon's and Azure's add extra fields
		if err := h.SetTLVs([]proxyproto.TLV{{Type: proxyproto.PP2_TYPE_NOOP, Value: make([]byte, 300)}}); err != nil {
			t.Fatal(err)
		}
	}
	b, err := h.Format()
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// A trusted load balancer supplies its clients' addresses, which then appear in logs, in the
// console and optionally on SQL Server.
func TestAddressesFromBalancers(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	cert, key := nodetest.CertificateFiles(t)
	start := func(from ...string) *nodetest.Node {
		c := nodetest.Config(nodetest.Bucket("bucket-001", s, 9, "app1"))
		c.Proxy.ProxyProtocolFrom, c.Proxy.AddressAsHost = from, true
		c.Pool.MatchHostName = true
		c.TLS.CertFile, c.TLS.KeyFile = cert, key
		return nodetest.Start(t, c)
	}
	n, careful := start("10.0.0.0/8", "127.0.0.1"), start("10.0.0.0/8")
	login := func(n *nodetest.Node, header, encrypt string) (host string, err error) {
		c, err := mssql.NewConnector(nodetest.DSN(n.TDS(), "app1", "encrypt", encrypt, "certificate", cert, "hostnameincertificate", "localhost"))
		if err != nil {
			t.Fatal(err)
		}
		c.Dialer = &balancer{t: t, header: header}
		db := testdriver.OpenDB(c)
		defer nodetest.MustClose(t, db)
		if err := db.QueryRowContext(t.Context(), "SELECT HOST_NAME()").Scan(&host); err != nil {
			return "", err
		}
		for _, i := range listed(n) {
			if !strings.HasPrefix(i.Client, host+":") {
				t.Errorf("the session is shown at %s, the server sees %s", i.Client, host)
			}
		}
		return host, nil
	}
	for _, tc := range []struct{ name, header, want string }{
		{"version 1", proxyHeader(t, 1, proxyproto.PROXY), "192.0.2.7"},
		{"version 2", proxyHeader(t, 2, proxyproto.PROXY), "192.0.2.7"},
		{"the balancer itself", proxyHeader(t, 2, proxyproto.LOCAL), "127.0.0.1"},
		{"version 1, unknown", "PROXY UNKNOWN\r\n", "127.0.0.1"},
		{"no header", "", "127.0.0.1"},
	} {
		for _, encrypt := range []string{"disable", "true", "strict"} {
			if got, err := login(n, tc.header, encrypt); err != nil || got != tc.want {
				t.Errorf("%s, encrypt=%s: from %q, %v; want %s", tc.name, encrypt, got, err, tc.want)
			}
		}
		if _, err := login(careful, tc.header, "disable"); (err == nil) != (tc.header == "") {
			t.Errorf("%s from a balancer that is not trusted: %v", tc.name, err)
		}
	}
	if _, err := login(n, "PROXY TCP4 192.0.2.7\r\n", "disable"); err == nil {
		t.Error("half a header is taken for one")
	}
	check := func(n *nodetest.Node) (int, error) {
		c, err := net.Dial("tcp", n.Addr("health").String())
		if err != nil {
			t.Fatal(err)
		}
		defer nodetest.MustClose(t, c)
		if _, err := io.WriteString(c, proxyHeader(t, 1, proxyproto.PROXY)+"GET /health HTTP/1.0\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			return 0, err
		}
		return resp.StatusCode, resp.Body.Close()
	}
	if code, err := check(n); code != http.StatusOK || err != nil {
		t.Errorf("a health check with a header: %d, %v", code, err)
	}
	if code, err := check(careful); code == http.StatusOK {
		t.Errorf("a header from elsewhere is taken at the port for health checks: %v", err)
	}
}

func listed(n *nodetest.Node) []session.Info {
	all, _ := n.Status().Sessions.Find("", session.ByWait, 10, nil)
	return all
}
