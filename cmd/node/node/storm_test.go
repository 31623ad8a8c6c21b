package node_test

import (
	"context"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testdriver"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds/tdstest"
)

// 5,000 clients log in within 2 s, with a limit of 50 connections that each take 50 ms to open.
// Every client is served or gets an explanatory error. The bucket's tests check in virtual time
// that this happens within proxy.login_wait.
func TestProgramStormOfLogins(t *testing.T) {
	if testing.Short() {
		t.Skip("5,000 clients take a while")
	}
	const clients, within = 5000, 2 * time.Second
	s := nodetest.Server(t, sandbox.Options{LoginDelay: 50 * time.Millisecond})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 50, "app1"))
	c.Log.Level = "info"
	n := nodetest.Start(t, c)
	var (
		mu       sync.Mutex
		numbers  = map[int32]int{}
		served   int
		longest  time.Duration
		wg       sync.WaitGroup
		peak     uint64
		measured = make(chan struct{})
		over     = make(chan struct{})
	)
	go func() {
		defer close(measured)
		for m := (runtime.MemStats{}); ; {
			runtime.ReadMemStats(&m)
			peak = max(peak, m.HeapInuse+m.StackInuse)
			select {
			case <-over:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	}()
	withheld := tdstest.Withheld()
	for i := range clients {
		wg.Go(func() {
			testwait.Pause(t.Context(), within*time.Duration(i)/clients)
			db, err := testdriver.Open(nodetest.DSN(n.TDS(), "app1"))
			if err != nil {
				t.Error(err)
				return
			}
			defer nodetest.MustClose(t, db)
			start := time.Now()
			var one int
			ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
			defer cancel()
			err = db.QueryRowContext(ctx, "SELECT 1").Scan(&one)
			took := time.Since(start)
			mu.Lock()
			defer mu.Unlock()
			longest = max(longest, took)
			if err == nil {
				served++
				return
			}
			number := nodetest.SQLError(err)
			numbers[number]++
			if number < int32(refusal.Internal) {
				t.Errorf("a client was not told why: %v", err)
			}
		})
	}
	wg.Wait()
	withheld = tdstest.Withheld() - withheld
	close(over)
	<-measured
	st := s.Stats()
	t.Logf("%d of %d served, refused by number: %v; the longest took %v, the machine ran others for %v; at most %d connections, %d logins at the server; memory at most %d MB with clients and server",
		served, clients, numbers, longest.Round(time.Millisecond), withheld.Round(time.Millisecond), st.PeakConnections, st.TotalLogins, peak>>20)
	if served < clients/10 || st.PeakConnections > 50 {
		t.Error("too few were served, or too many connections were open")
	}
	if peak > 2<<30 { // includes the clients, the server and the race detector
		t.Errorf("%d MB were in use", peak>>20)
	}
}

// A node that is out of file descriptors sends clients an error, logs only a few lines, and still
// answers health checks.
func TestOutOfFiles(t *testing.T) {
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	s := nodetest.Server(t, sandbox.Options{})
	few := before
	few.Cur = 200
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &few); err != nil {
		t.Fatal(err)
	}
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
	c.Proxy.Pooling, c.Log.Level = "transaction", "info"
	n := nodetest.Start(t, c)
	// The node has already read the lowered file limit. Restore it, because the
	// clients run in this process too.
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	var first error
	for range 150 {
		db := n.Open(t, "app1")
		if err := db.PingContext(t.Context()); err != nil && first == nil {
			first = err
		}
	}
	wantNumbers(t, first, int32(refusal.OutOfFiles))
	if status, _ := n.Get(t, "health", "/health"); status != http.StatusOK {
		t.Errorf("/health says %d", status)
	}
	if lines := strings.Count(n.Log.String(), "out_of_files"); lines == 0 || lines > 10 {
		t.Errorf("%d lines about it are in the log", lines)
	}
	if clients := n.Clients(); clients < 50 {
		t.Errorf("only %d clients are left", clients)
	}
}

// TLS handshakes queue for a handshake slot and release it, even if they fail or the client sends
// nothing.
func TestHandshakesWaitForAPlace(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
	c.Clients.MaxHandshakes = 1
	n := nodetest.Start(t, c)
	silent, err := net.Dial("tcp", n.TDS().String())
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.MustClose(t, silent)
	var wg sync.WaitGroup
	for i := range 20 {
		wg.Go(func() {
			trusts := []string{"true", "false"}[i%2]
			db, err := testdriver.Open(nodetest.DSN(n.TDS(), "app1", "encrypt", "true", "trustservercertificate", trusts))
			if err != nil {
				t.Error(err)
				return
			}
			defer nodetest.MustClose(t, db)
			if err := db.PingContext(context.Background()); (err == nil) != (trusts == "true") {
				t.Errorf("trusting the certificate %s: %v", trusts, err)
			}
		})
	}
	wg.Wait()
}
