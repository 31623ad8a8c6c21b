package backend

import (
	"io"
	"net"
	"testing"
	"time"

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

// When the operating system drops a connection, its slot is free at once, so the
// server's keep-alive must expire first.
func TestSystemKeepAliveOutlastsTheServers(t *testing.T) {
	t.Parallel()
	for _, tg := range []Target{{DeadServerTimeout: 12 * time.Second, ServerKeepAlive: 40 * time.Second}, {DeadServerTimeout: time.Hour}, {DeadServerTimeout: 3 * time.Second, ServerKeepAlive: 2 * time.Hour}} {
		k := tg.keepAliveConfig()
		if total := k.Idle + time.Duration(k.Count)*k.Interval; total < tg.ServerKeepAlive || total <= tg.DeadServerTimeout || k.Count > maxKeepAliveProbes {
			t.Errorf("timeout %v, server's keep-alive %v: %+v", tg.DeadServerTimeout, tg.ServerKeepAlive, k)
		}
	}
}
