// Package nodetest runs nodes inside a test's process, with SQL servers, Redis and
// clients that end with the test.
package nodetest

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// User and Password are a valid login on every server that this package starts.
const (
	User     = "sa"
	Password = "Sluice!123"
)

// Server starts an embedded SQL server that ends with the test.
func Server(t *testing.T, o sandbox.Options) *sandbox.Server {
	t.Helper()
	if o.Logins == nil {
		o.Logins = map[string]sandbox.Login{User: {Password: Password}}
	}
	if o.Databases == nil {
		o.Databases = []string{"app1"}
	}
	if testnet.IsVirtual(t) {
		o.NewListener = testnet.ListenHook(t)
	}
	s, err := sandbox.Start(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error("sandbox:", err)
		}
	})
	return s
}

// Bucket returns a bucket whose server is s.
func Bucket(id string, s *sandbox.Server, limit int, databases ...string) configs.Bucket {
	addr := s.Addr().(*net.TCPAddr)
	return configs.Bucket{ID: id, Host: addr.IP.String(), Port: addr.Port, Databases: databases, MaxConnections: limit}
}

// Config returns the shipped defaults with the given buckets, free ports on loopback and a
// debug log. The first login to a server runs the reset check, so connect a client before you
// count the server's requests or inject a fault.
func Config(buckets ...configs.Bucket) *configs.Config {
	c := configs.Defaults()
	c.Proxy.InstanceID = "node-1"
	c.Proxy.ListenAddr, c.Proxy.AdminAddr = "127.0.0.1", "127.0.0.1"
	c.Proxy.ListenPort, c.Proxy.HealthCheckPort, c.Proxy.MetricsPort = 0, 0, 0
	c.Log.Level = "debug"
	c.Buckets = buckets
	return c
}

// Node is a running node.
type Node struct {
	*node.Node
	Config *configs.Config // the initial configuration
	Log    *Log

	Next *configs.Config // the configuration that a reload reads
	once sync.Once

	received atomic.Int64 // bytes received by the clients that Dial returned
}

// An Option changes a node setting that has no configuration key.
type Option func(*node.Options)

// BlindAnalyzer makes the node treat every request as harmless.
func BlindAnalyzer(o *node.Options) { o.BlindAnalyzer = true }

// New returns a node that is not started. It ends with the test.
func New(t *testing.T, c *configs.Config, options ...Option) *Node {
	t.Helper()
	n := &Node{Config: c, Log: NewLog(t)}
	if testnet.IsVirtual(t) {
		options = append(slices.Clip(options), func(o *node.Options) { o.Network = virtualNetwork{t} })
	}
	var err error
	if n.Node, err = n.make(c, options...); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stood := n.Fleet().View()
		n.End(n.Close)
		for site, count := range n.Status().Sessions.Metrics.Panics.Counts() {
			if count > 0 {
				t.Errorf("%s has recovered from %d panics in %s", c.Proxy.InstanceID, count, site)
			}
		}
		if t.Failed() && !n.Fleet().Alone() {
			t.Logf("%s stood as %+v", c.Proxy.InstanceID, stood)
		}
	})
	return n
}

func (n *Node) make(c *configs.Config, options ...Option) (*node.Node, error) {
	c = trustServers(c)
	if err := c.Validate(); err != nil {
		return nil, err
	}
	read := func() (*configs.Config, error) {
		if n.Next == nil {
			return nil, node.ErrNoFiles
		}
		return trustServers(n.Next), nil
	}
	o := node.Options{Log: telemetry.NewLogger(n.Log, c.Log), Version: "test", Read: read}
	for _, change := range options {
		change(&o)
	}
	return node.New(c, o)
}

// Start runs a node that ends with the test.
func Start(t *testing.T, c *configs.Config, options ...Option) *Node {
	t.Helper()
	n := New(t, c, options...)
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	return n
}

// End stops the node with the given function. Only the first call has an effect.
func (n *Node) End(how func()) { n.once.Do(how) }

// ReloadWith reloads the node with the configuration c.
func (n *Node) ReloadWith(t *testing.T, c *configs.Config) {
	t.Helper()
	n.Next = c
	if err := n.Reload(); err != nil {
		t.Fatal(err)
	}
}

// TDS returns the address that clients connect to.
func (n *Node) TDS() *net.TCPAddr { return n.Addr("tds").(*net.TCPAddr) }

// Fleet returns the node's fleet component.
func (n *Node) Fleet() *fleet.Fleet { return n.Status().Fleet }

// Clients returns the number of connected clients.
func (n *Node) Clients() int { return n.Status().Sessions.Connections() }

// Gauges returns the gauges of the node's first bucket.
func (n *Node) Gauges() *bucket.Gauges { return n.Status().Buckets()[0].Gauges }

// Get fetches a page of one of the node's HTTP ports.
func (n *Node) Get(t *testing.T, port, path string) (int, string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: testnet.DialHook(t)}, Timeout: testwait.Timeout}
	request, err := http.NewRequest(http.MethodGet, fmt.Sprintf("http://%s%s", n.Addr(port), path), nil)
	if err != nil {
		t.Fatal(err)
	}
	if testnet.IsVirtual(t) {
		request.Host = "localhost" // some pages need a loopback name, and an address in memory is not one
	}
	r, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return r.StatusCode, string(body)
}

// Metrics returns the node's metrics by name and labels.
func (n *Node) Metrics(t *testing.T) map[string]float64 {
	t.Helper()
	_, text := n.Get(t, "metrics", "/metrics")
	all := make(map[string]float64)
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		at := strings.LastIndexByte(line, ' ')
		if at < 0 || line[0] == '#' {
			continue
		}
		v, err := strconv.ParseFloat(line[at+1:], 64)
		if err != nil {
			t.Fatal(err)
		}
		all[line[:at]] = v
	}
	return all
}

// Metric returns the value of one metric; ok is false if it does not exist.
func (n *Node) Metric(t *testing.T, name string) (v float64, ok bool) {
	t.Helper()
	v, ok = n.Metrics(t)[name]
	return v, ok
}

// Sessions returns a bucket's clients as /debug/actors shows them.
func (n *Node) Sessions(t *testing.T, bucket string) []session.Info {
	t.Helper()
	_, body := n.Get(t, "health", "/debug/actors?kind=session&state=1&bucket="+bucket)
	var report struct {
		Actors []struct {
			State session.Info `json:"state"`
		} `json:"actors"`
	}
	if err := json.Unmarshal([]byte(body), &report); err != nil {
		t.Fatal(err)
	}
	all := make([]session.Info, len(report.Actors))
	for i, a := range report.Actors {
		all[i] = a.State
	}
	return all
}

// Log is a node's log, which a test can read while it is written.
type Log struct{ file *os.File }

// NewLog returns a log that is shown if the test fails.
func NewLog(t *testing.T) *Log {
	t.Helper()
	f, err := os.CreateTemp(t.TempDir(), "log")
	if err != nil {
		t.Fatal(err)
	}
	l := &Log{f}
	t.Cleanup(func() {
		if t.Failed() {
			lines := strings.Split(l.String(), "\n")
			t.Logf("log of the node:\n%s", strings.Join(lines[max(0, len(lines)-200):], "\n"))
		}
		_ = f.Close()
	})
	return l
}

// Write implements io.Writer.
func (l *Log) Write(p []byte) (int, error) { return l.file.Write(p) }

func (l *Log) String() string {
	text, err := os.ReadFile(l.file.Name())
	if err != nil {
		return err.Error()
	}
	return string(text)
}
