package backend

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"sluice.internal/sluice.git/internal/testing/testcap"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

// watched returns a connection with a watchdog, its server's side, and a channel that is closed
// when the server is found dead.
func watched(t *testing.T, tg *Target) (*Conn, *net.TCPConn, chan struct{}) {
	t.Helper()
	ours, theirs := tdstest.Pair(t)
	if err := ours.SetKeepAliveConfig(tg.keepAliveConfig()); err != nil {
		t.Fatal(err)
	}
	c, died := &Conn{Net: ours, tcp: ours, closer: tg.closer(ours, nil)}, make(chan struct{})
	c.closer.startWatchdog(tg)
	c.Watch(nil, func() { close(died) })
	t.Cleanup(c.Abort)
	return c, theirs, died
}

// A connection without traffic is aborted only if its packets are not
// acknowledged. The live connections are opened first, so they have been silent
// for longer than the dead ones when those are detected.
func TestOnlyDeadServersAreAborted(t *testing.T) {
	testcap.SocketFilter(t)
	t.Parallel()
	told := make(chan *Ending, 1)
	tg := &Target{DeadServerTimeout: 3 * time.Second, ServerKeepAlive: time.Minute, Unanswered: func(e *Ending) { told <- e }}
	events := make(chan Event, 4)
	tg.Servers = NewServers(func(e Event) { events <- e })
	slow, slowServer, _ := watched(t, tg)
	blocked, blockedServer, _ := watched(t, tg)
	const size = 64 << 20 // more than the socket buffers hold
	written := make(chan error, 1)
	go func() {
		_, err := blocked.Net.Write(make([]byte, size))
		written <- err
	}()

	_, idleServer, idleDied := watched(t, tg)
	busy, busyServer, busyDied := watched(t, tg)
	tdstest.Deafen(t, idleServer, true)
	tdstest.Deafen(t, busyServer, true)
	if _, err := busy.Net.Write([]byte("request")); err != nil {
		t.Fatal(err)
	}
	testwait.Returns(t, "the detection of both dead servers", func() {
		if _, err := busy.Net.Read(make([]byte, 1)); err == nil {
			t.Error("a read from a dead server succeeded")
		}
		<-busyDied
		<-idleDied
	})
	if len(events) != 2 || (<-events).Kind != Unresponsive {
		t.Error("the dead servers were not reported")
	}
	busy.Close()
	select {
	case e := <-told:
		e.GiveUp()
	default:
		t.Error("the slot is free although the server may still have the connection")
	}

	if _, err := slowServer.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	if _, err := slow.Net.Read(make([]byte, 1)); err != nil {
		t.Errorf("a slow query was aborted: %v", err)
	}
	if _, err := io.CopyN(io.Discard, blockedServer, size); err != nil {
		t.Errorf("a request that its server did not read was aborted: %v", err)
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
}

// With a long timeout, the census learns of a vanished server while the connection stays open.
func TestUnreachableServerIsSilentBeforeTheAbort(t *testing.T) {
	testcap.SocketFilter(t)
	t.Parallel()
	const address, suspectAfter = "db:1", 3 * time.Second
	ours, theirs := tdstest.Pair(t)
	if err := ours.SetKeepAliveConfig((&Target{DeadServerTimeout: suspectAfter}).keepAliveConfig()); err != nil {
		t.Fatal(err)
	}
	counts := new(Census)
	counts.SetLimit(1)
	entry := counts.Add(address, time.Now())
	w := &watchdog{tcp: ours, timeout: time.Hour, suspectAfter: suspectAfter, entry: entry}
	w.onDead.Store(new(func() { t.Error("the connection was aborted") }))
	w.timer = time.AfterFunc(time.Hour, w.check)
	w.timer.Reset(0)
	defer w.stop()
	silentLater := func() bool {
		counts.ForgetStates()
		counts.Review(false, suspectAfter, time.Now().Add(suspectAfter))
		return entry.Silent()
	}
	if silentLater() {
		t.Fatal("a server that answers probes is silent")
	}
	tdstest.Deafen(t, theirs, true)
	testwait.Until(t, "the server is silent", silentLater)
	tdstest.Deafen(t, theirs, false)
	testwait.Until(t, "the server answers probes again", func() bool { return !silentLater() })
}

// A few lost probes keep requests off the connection, but do not yet start the search for another server.
func TestBriefSilenceIsNotReported(t *testing.T) {
	testcap.SocketFilter(t)
	t.Parallel()
	ours, theirs := tdstest.Pair(t)
	if err := ours.SetKeepAliveConfig((&Target{DeadServerTimeout: 3 * time.Second, ServerKeepAlive: time.Minute}).keepAliveConfig()); err != nil {
		t.Fatal(err)
	}
	counts := new(Census)
	counts.SetLimit(1)
	w := &watchdog{tcp: ours, timeout: time.Hour, suspectAfter: time.Hour, entry: counts.Add("db:1", time.Now())}
	w.onDead.Store(new(func() { t.Error("the connection was aborted") }))
	w.timer = time.NewTimer(time.Hour) // only the test runs the checks
	defer w.stop()
	tdstest.Deafen(t, theirs, true)
	testwait.Until(t, "probes are missed", func() bool {
		w.check()
		return w.missedProbes()
	})
	counts.Review(false, time.Second, time.Now().Add(time.Second))
	if w.entry.Silent() {
		t.Error("the server is reported before suspectAfter")
	}
}

// With the short interval of the probes, the system would drop the connection before a long timeout has expired.
func TestSocketBackoffGrowsWithTheTimeout(t *testing.T) {
	t.Parallel()
	const tcpRTOMax = 44 // TCP_RTO_MAX_MS
	ours, _ := tdstest.Pair(t)
	if !tuneTimeouts(ours, &Target{DeadServerTimeout: 2 * time.Minute}) {
		t.Fatal("no watchdog can run")
	}
	raw, err := ours.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var ms int
	if err := raw.Control(func(fd uintptr) { ms, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, tcpRTOMax) }); err != nil {
		t.Fatal(err)
	}
	if errors.Is(err, unix.ENOPROTOOPT) {
		t.Skip("TCP_RTO_MAX_MS needs Linux 6.15")
	}
	if got := time.Duration(ms) * time.Millisecond; err != nil || got != 40*time.Second {
		t.Errorf("retransmissions are up to %v apart, want 40s: %v", got, err)
	}
}

func TestLongTimeoutDelaysOnlyTheAbort(t *testing.T) {
	t.Parallel()
	for timeout, want := range map[time.Duration]struct{ suspect, probe, backoff time.Duration }{
		3 * time.Second:  {3 * time.Second, time.Second, time.Second},
		12 * time.Second: {12 * time.Second, 4 * time.Second, 4 * time.Second},
		40 * time.Second: {12 * time.Second, 4 * time.Second, 13 * time.Second},
		2 * time.Minute:  {12 * time.Second, 4 * time.Second, 40 * time.Second},
	} {
		tg := &Target{DeadServerTimeout: timeout, ServerKeepAlive: 40 * time.Second}
		k := tg.keepAliveConfig()
		if tg.SuspectAfter() != want.suspect || k.Idle != want.probe || k.Interval != time.Second || tg.maxBackoff() != want.backoff {
			t.Errorf("timeout %v: suspected after %v, back-off %v, %+v", timeout, tg.SuspectAfter(), tg.maxBackoff(), k)
		}
	}
}

// When the operating system drops a connection, its slot is free at once, so the
// server's keep-alive must expire first.
func TestSystemKeepAliveOutlastsTheServers(t *testing.T) {
	t.Parallel()
	for _, tg := range []Target{{DeadServerTimeout: 12 * time.Second, ServerKeepAlive: 40 * time.Second}, {DeadServerTimeout: 40 * time.Second, ServerKeepAlive: 40 * time.Second}, {DeadServerTimeout: time.Hour}, {DeadServerTimeout: 3 * time.Second, ServerKeepAlive: 2 * time.Hour}} {
		k := tg.keepAliveConfig()
		if total := k.Idle + time.Duration(k.Count)*k.Interval; total < tg.ServerKeepAlive || total <= tg.DeadServerTimeout || k.Count > maxKeepAliveProbes {
			t.Errorf("timeout %v, server's keep-alive %v: %+v", tg.DeadServerTimeout, tg.ServerKeepAlive, k)
		}
	}
}
