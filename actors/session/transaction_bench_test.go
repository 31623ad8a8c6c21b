package session

import (
	"net"
	"runtime"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds/tdstest"
)

// BenchmarkTransactionRoundTrip is BenchmarkRoundTrip in transaction pooling: each
// request takes a backend and gives it back.
func BenchmarkTransactionRoundTrip(b *testing.B) {
	request, response := sampleExchange()
	for _, name := range []string{"session", "transaction"} {
		b.Run(name, func(b *testing.B) {
			s := newServer(b, echoServer(request, response))
			n := startNode(b, s.Addr(), func(o *setup) {
				if name == "transaction" {
					transactionPooled(2)(o)
				}
			})
			c := n.connect(credentials())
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

// BenchmarkTransactionAdded compares the latency that a node adds in session and transaction pooling.
// Alternating blocks spread the machine's noise evenly. The server only echoes, which maximizes the
// node's share.
func BenchmarkTransactionAdded(b *testing.B) {
	const block = 200
	request, response := sampleExchange()
	s := newServer(b, echoServer(request, response))
	direct, err := net.Dial("tcp", s.Addr())
	if err != nil {
		b.Fatal(err)
	}
	if err := tdstest.NewClient(direct).Connect(credentials()); err != nil {
		b.Fatal(err)
	}
	conns := []net.Conn{direct, nil, nil}
	for i, change := range []func(*setup){func(*setup) {}, transactionPooled(2)} {
		c := startNode(b, s.Addr(), change).connect(credentials())
		conns[i+1] = c.Conn()
	}
	got := make([]byte, len(response))
	p50 := make([][]float64, len(conns))
	times := make([]float64, block)
	for b.Loop() {
		for i, c := range conns {
			for j := range times {
				start := time.Now()
				if err := roundTrip(c, request, got); err != nil {
					b.Fatal(err)
				}
				times[j] = float64(time.Since(start).Nanoseconds())
			}
			slices.Sort(times)
			p50[i] = append(p50[i], times[block/2])
		}
	}
	_ = direct.Close()
	median := func(f func(i int) float64) float64 {
		all := make([]float64, len(p50[0]))
		for i := range all {
			all[i] = f(i)
		}
		slices.Sort(all)
		return all[len(all)/2]
	}
	session := median(func(i int) float64 { return p50[1][i] - p50[0][i] })
	transaction := median(func(i int) float64 { return p50[2][i] - p50[0][i] })
	b.ReportMetric(median(func(i int) float64 { return p50[0][i] }), "direct-ns")
	b.ReportMetric(session, "session-added-ns")
	b.ReportMetric(transaction, "transaction-added-ns")
	b.ReportMetric(transaction/session, "ratio")
}

// BenchmarkTransactionQueue runs 32 busy clients on 4 backends that respond instantly. An operation is
// one queued request.
func BenchmarkTransactionQueue(b *testing.B) {
	const clients = 32
	request, response := sampleExchange()
	s := newServer(b, echoServer(request, response))
	n := startNode(b, s.Addr(), transactionPooled(4))
	conns := make(chan net.Conn, clients)
	for range clients {
		c := n.connect(credentials())
		conns <- c.Conn()
	}
	b.SetParallelism(clients / runtime.GOMAXPROCS(0))
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		c := <-conns
		got := make([]byte, len(response))
		for pb.Next() {
			if err := roundTrip(c, request, got); err != nil {
				b.Error(err)
				return
			}
		}
	})
}

// BenchmarkTransactionIdleSession reports the memory of a parked client that has run a request and
// holds no backend.
func BenchmarkTransactionIdleSession(b *testing.B) {
	const sessions = 2000
	request, response := sampleExchange()
	for b.Loop() {
		s := newServer(b, echoServer(request, response))
		n := startNode(b, s.Addr(), transactionPooled(2))
		grown := func(addr string) float64 {
			conns := make([]net.Conn, sessions)
			before, _ := memoryInUse()
			for i := range conns {
				raw, err := net.Dial("tcp", addr)
				if err != nil {
					b.Fatal(err)
				}
				c := tdstest.NewClient(raw)
				if err := c.Connect(credentials()); err != nil {
					b.Fatal(err)
				}
				if err := roundTrip(c.Conn(), request, make([]byte, len(response))); err != nil {
					b.Fatal(err)
				}
				conns[i] = raw
			}
			n.srv.StartParking(20 * time.Millisecond)
			eventually(b, "all are parked", func() bool { return n.parkedSessions() == sessions })
			after, _ := memoryInUse()
			for _, c := range conns {
				_ = c.Close()
			}
			runtime.KeepAlive(conns)
			return float64(after-before) / sessions
		}
		all := grown(n.addr()) // includes the memory of the client's side
		n.awaitNoClients()
		n.srv.StopParking()
		b.ReportMetric(all, "B/session")
	}
}
