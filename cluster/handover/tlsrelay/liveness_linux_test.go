package tlsrelay

import (
	"bytes"
	"net"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/netio/liveness"
	"sluice.internal/sluice.git/internal/platform/descriptors"
	"sluice.internal/sluice.git/internal/testing/testcap"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

// The live client stalls first, so it has been stalled for longer than the others when those are disconnected.
func TestOnlyVanishedClientsAreDisconnected(t *testing.T) {
	testcap.SocketFilter(t)
	t.Parallel()
	start := func() *rig {
		relay, err := New(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 2})
		must(t, err)
		r := newRig(t, relay)
		r.start()
		return r
	}
	result := bytes.Repeat(packet(4000), 4000) // more than the sockets hold
	stall := func(r *rig) (written chan error) {
		written = make(chan error, 1)
		go func() {
			_, err := r.session.Write(result)
			written <- err
		}()
		testwait.Until(t, "the client's window closes", func() bool { return liveness.Info(r.socket).Backoff > 0 })
		return written
	}
	live, halfRead, answered := start(), start(), start()
	liveWritten, halfWritten := stall(live), stall(halfRead)
	tdstest.Deafen(t, halfRead.wire.Conn, true)
	tdstest.Deafen(t, answered.wire.Conn, true)
	write(t, answered.session, packet(10))
	testwait.Until(t, "both sessions see a disconnect", func() bool {
		return descriptors.PeerClosed(halfRead.session.UnixConn) && descriptors.PeerClosed(answered.session.UnixConn)
	})
	if <-halfWritten == nil {
		t.Error("a vanished client has accepted its result")
	}
	expect(t, live.client, result)
	must(t, <-liveWritten)
}
