package fleet

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"sluice.internal/sluice.git/internal/testing/testcap"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/tds/tdstest"
)

func TestCountUnended(t *testing.T) {
	const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:0599 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1 0 100 0 0 10 0
   1: 0100007F:C350 0100007F:0599 04 00000000:00000000 01:00000000 00000000     0        0 0 1 0 100 0 0 10 0
   2: 0100007F:C351 0100007F:0599 05 00000000:00000000 01:00000000 00000000     0        0 0 1 0 100 0 0 10 0
   3: 0100007F:C352 0100007F:0599 01 00000000:00000000 00:00000000 00000000     0        0 2 1 0 100 0 0 10 0
   3: 0100007F:C355 0100007F:0599 04 00000001:00000000 01:00000014 00000010     0        0 0 3 0 100 0 0 10 0
   4: 0100007F:C353 0100007F:0599 06 00000000:00000000 03:00000000 00000000     0        0 0 3 0
   5: 0100007F:0599 0100007F:C354 04 00000000:00000000 01:00000000 00000000     0        0 0 1 0 100 0 0 10 0
`
	for want, ports := range map[[2]int][]int{{3, 1}: {1433, 1434}, {}: {1434}} {
		if all, unheard, err := countHalfClosed(strings.NewReader(table), ports); all != want[0] || unheard != want[1] || err != nil {
			t.Errorf("%v: %d, %d unheard, %v, want %v", ports, all, unheard, err, want)
		}
	}
}

func TestUnended(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ports := []int{l.Addr().(*net.TCPAddr).Port}
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	s, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	count := func() int {
		n, _, err := unended(ports)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	if n := count(); n != 0 {
		t.Errorf("%d ended connections, none was closed", n)
	}
	c.Close()
	testwait.Until(t, "the server has not closed its side", func() bool { return count() == 1 })
	s.Close()
	testwait.Until(t, "it has", func() bool { return count() == 0 })
}

// A dead process's slots stay reserved while a server still has its connections. Keep-alive does
// not drop a connection whose close the server's host has acknowledged.
func TestDeathIsReportedWhenServersKnow(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	s, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	c.Close()
	record := stateRecord{
		PID: 1 << 30, Started: 1, Boot: bootID(), Sessions: []limits.Session{"x"}, Ports: []int{l.Addr().(*net.TCPAddr).Port}, KeepAlive: time.Second,
	}
	report := func(within time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		return reportDeath(ctx, &recordingLedger{}, record, time.Second, slog.New(slog.DiscardHandler))
	}
	if err := report(3 * time.Second); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("reported while the server has the connection: %v", err)
	}
	record.KeepAlive = time.Hour
	s.Close()
	if err := report(time.Minute); err != nil {
		t.Errorf("after the server has closed: %v", err)
	}
}

// If one close was retransmitted, others may have been lost: a connection with unread data sends
// its reset only once.
func TestDeathBehindACutIsReportedLater(t *testing.T) {
	testcap.SocketFilter(t)
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var ours, theirs [2]net.Conn
	for i := range ours {
		if ours[i], err = net.Dial("tcp", l.Addr().String()); err != nil {
			t.Fatal(err)
		}
		if theirs[i], err = l.Accept(); err != nil {
			t.Fatal(err)
		}
		defer theirs[i].Close()
	}
	ports := []int{l.Addr().(*net.TCPAddr).Port}
	if _, err := theirs[0].Write([]byte("unread")); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the data is there", func() bool { return unreadBytes(t, ours[0]) > 0 })
	for i := range ours {
		tdstest.Deafen(t, theirs[i], true)
		ours[i].Close()
	}
	record := stateRecord{PID: 1 << 30, Started: 1, Boot: bootID(), Sessions: []limits.Session{"x"}, Ports: ports, KeepAlive: 5 * time.Second}
	start := time.Now()
	ctx := &pauseDetector{Context: t.Context(), second: func() {
		tdstest.Deafen(t, theirs[1], false)
		theirs[1].Close()
	}}
	if err := reportDeath(ctx, &recordingLedger{}, record, time.Second, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(start); took < record.KeepAlive {
		t.Errorf("reported after %v, while a server has a connection", took)
	}
}

// pauseDetector is a context that lets a test detect each wait between two checks of the connections.
type pauseDetector struct {
	context.Context
	pauses int
	second func() // called when the second pause begins
}

func (p *pauseDetector) Done() <-chan struct{} {
	if p.pauses++; p.pauses == 2 {
		p.second()
	}
	return p.Context.Done()
}

func unreadBytes(t *testing.T, c net.Conn) int {
	t.Helper()
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	if failed := raw.Control(func(fd uintptr) { n, err = unix.IoctlGetInt(int(fd), unix.TIOCINQ) }); failed != nil || err != nil {
		t.Fatal(failed, err)
	}
	return n
}
