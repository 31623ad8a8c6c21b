package session

import (
	"io"
	"net"
	"runtime"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// echoServer answers every request of len(request) bytes with response, without allocating.
func echoServer(request, response []byte) tdstest.Script {
	return tdstest.Script{plainBegin(), checkedLogin, func(c *tdstest.ServerConn) error {
		got := make([]byte, len(request))
		ack := tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
		afterReset := tds.AppendMessage(nil, tds.PacketReply, 0, 51, 4096, append(ack, response[tds.HeaderSize:]...))
		for {
			if _, err := io.ReadFull(c.Conn(), got); err != nil {
				return ignoreDisconnect(err)
			}
			out := response
			if tds.Status(got[1])&tds.StatusReset != 0 {
				out = afterReset
			}
			if _, err := c.Conn().Write(out); err != nil {
				return ignoreDisconnect(err)
			}
		}
	}}
}

// roundTrip sends one request and reads its response on a client's connection.
func roundTrip(c net.Conn, request, response []byte) error {
	if _, err := c.Write(request); err != nil {
		return err
	}
	_, err := io.ReadFull(c, response)
	return err
}

func sampleExchange() (request, response []byte) {
	request = tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 4096, tds.SQLBatch{Text: "SELECT 1"}.Append(nil, tds.V74))
	response = tds.AppendMessage(nil, tds.PacketReply, 0, 51, 4096, tdstest.IntRows(1)(&tdstest.ServerConn{Version: tds.V74}, tds.Message{}))
	return request, response
}

// Relaying a request and its response does not allocate.
func TestRelayAllocates(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector makes pools forget")
	}
	request, response := sampleExchange()
	for _, encrypted := range []bool{false, true} {
		s := newServer(t, echoServer(request, response))
		n := startNode(t, s.Addr(), func(o *setup) { o.tls = encrypted })
		cfg := credentials()
		if encrypted {
			cfg.Encryption, cfg.TLS = tds.EncryptOn, n.clientTLS()
		}
		c := n.connect(cfg).Conn()
		got := make([]byte, len(response))
		allocs := testing.AllocsPerRun(500, func() {
			if err := roundTrip(c, request, got); err != nil {
				t.Fatal(err)
			}
		})
		t.Logf("encrypted %v: %v allocations a round trip", encrypted, allocs)
		// Encrypted connections are exempt, because crypto/tls allocates, in the test's client too.
		if most := 1.0; !encrypted && allocs > most {
			t.Errorf("%v allocations a round trip", allocs)
		}
	}
}

// BenchmarkRoundTrip compares a small request and response through a node and over a direct
// connection.
func BenchmarkRoundTrip(b *testing.B) {
	request, response := sampleExchange()
	for _, name := range []string{"direct", "plain", "TLS", "MARS"} {
		b.Run(name, func(b *testing.B) {
			s := newServer(b, echoServer(request, response))
			cfg := credentials()
			n := startNode(b, s.Addr(), func(o *setup) { o.tls = name == "TLS" })
			var c *tdstest.Client
			var err error
			switch name {
			case "direct":
				if c, err = tdstest.Dial(s.Addr()); err == nil {
					b.Cleanup(func() { _ = c.Close() })
					err = c.Connect(cfg)
				}
			case "TLS":
				cfg.Encryption, cfg.TLS = tds.EncryptOn, n.clientTLS()
				c = n.connect(cfg)
			case "MARS":
				c = tdstest.NewClient(&smpStream{Conn: n.loginWithMARS()})
			default:
				c = n.connect(cfg)
			}
			if err != nil {
				b.Fatal(err)
			}
			got := make([]byte, len(response))
			b.ReportAllocs()
			for b.Loop() {
				if err := roundTrip(c.Conn(), request, got); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkIdleSession reports the heap and stack of an idle session, including its backend and
// its share of the governor. It subtracts the memory of the same number of clients without a node.
func BenchmarkIdleSession(b *testing.B) {
	const sessions = 1000
	request, response := sampleExchange()
	connect := func(addr string, cfg tdstest.ClientConfig) net.Conn {
		raw, err := net.Dial("tcp", addr)
		if err != nil {
			b.Fatal(err)
		}
		c := tdstest.NewClient(raw)
		if err := c.Connect(cfg); err != nil {
			b.Fatal(err)
		}
		if err := roundTrip(c.Conn(), request, make([]byte, len(response))); err != nil {
			b.Fatal(err)
		}
		return raw // the client's TLS state is left to the garbage collector
	}
	grown := func(addr string, cfg tdstest.ClientConfig) (total, stacks float64) {
		conns := make([]net.Conn, sessions)
		before, stacksBefore := memoryInUse()
		for i := range conns {
			conns[i] = connect(addr, cfg)
		}
		after, stacksAfter := memoryInUse()
		for _, c := range conns {
			_ = c.Close()
		}
		runtime.KeepAlive(conns)
		return float64(after-before) / sessions, float64(stacksAfter-stacksBefore) / sessions
	}
	for _, encrypted := range []bool{false, true} {
		name := "plain"
		if encrypted {
			name = "TLS"
		}
		b.Run(name, func(b *testing.B) {
			var total, stacks float64
			for b.Loop() {
				s := newServer(b, echoServer(request, response))
				n := startNode(b, s.Addr(), func(o *setup) { o.tls, o.limit = encrypted, sessions })
				direct, directStacks := grown(s.Addr(), credentials())
				cfg := credentials()
				if encrypted {
					cfg.Encryption, cfg.TLS = tds.EncryptOn, n.clientTLS()
				}
				all, allStacks := grown(n.addr(), cfg)
				total, stacks = all-direct, allStacks-directStacks
				n.awaitNoClients()
			}
			b.ReportMetric(total, "B/session")
			b.ReportMetric(stacks, "stackB/session")
			b.ReportMetric(0, "ns/op")
		})
	}
}
