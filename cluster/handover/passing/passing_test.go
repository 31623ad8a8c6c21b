package passing

import (
	"bytes"
	"encoding/binary"
	"errors"
	"log/slog"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cluster/handover/tlsrelay"
	"sluice.internal/sluice.git/internal/panics"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

func TestEachSocketArrivesWithItsOwnState(t *testing.T) {
	clients := connect(t, MaxBatch+3)
	u := newUpgrade(t, clients...)
	u.start(t)
	for _, c := range clients {
		socket := u.socketOf(t, c)
		c.expectRequest(t, socket)
		socket.Close()
		c.expectDisconnect(t)
	}
}

func TestRelayedClientKeepsOneHop(t *testing.T) {
	c := connect(t, 1)[0]
	var previous *upgrade
	for pid := 1; pid <= 3; pid++ {
		u := newUpgrade(t, c)
		u.sender.Self.PID = pid
		u.start(t)
		c = &stopped{state: c.state, socket: u.socketOf(t, c), outcome: make(chan string, 1)}
		u.finish()
		if got := u.receiver.Relays.Clients(); !maps.Equal(got, map[tlsrelay.Process]int{{PID: 1}: 1}) {
			t.Errorf("upgrade %d: the relays are %v", pid, got)
		}
		if previous != nil && u.sender.Relay.Clients()+len(previous.receiver.Relays.Clients()) > 0 {
			t.Errorf("process %d still has the client", pid)
		}
		previous = u
	}
	c.expectRequest(t, c.socket)
}

func TestClientsOfABatchAreDecidedSeparately(t *testing.T) {
	c := connect(t, 4)
	c[2].killed = true
	u := newUpgrade(t, c...)
	u.sender.CanRelay = func() error { return errors.New("no room") }
	u.receiver.Arrive = func(state []byte, socket net.Conn) (Arrival, error) {
		if string(state) == c[1].state {
			return nil, errors.New("unknown state")
		}
		return u.arrive(state, socket)
	}
	u.start(t)
	c[0].expectKept(t, "declined: no room")
	c[1].expectKept(t, "declined: unknown state")
	c[3].expectRequest(t, u.socketOf(t, c[3]))
	u.finish()
	for _, kept := range c[:3] {
		kept.socket.Close()
		kept.expectDisconnect(t)
	}
	if n := u.receiver.Totals; n.Passed.Load() != 1 || n.Declined.Load() != 1 || n.Withdrawn.Load() != 1 {
		t.Errorf("totals: %+v", n)
	}
}

func TestPanicDeclinesOnlyItsClient(t *testing.T) {
	c := connect(t, 2)
	u := newUpgrade(t, c...)
	u.receiver.Panics = &panics.Reporter{Log: slog.New(slog.DiscardHandler)}
	u.receiver.Arrive = func(state []byte, socket net.Conn) (Arrival, error) {
		if string(state) == c[0].state {
			panic("bug")
		}
		return u.arrive(state, socket)
	}
	u.start(t)
	c[0].expectKept(t, "declined: "+new(panics.Error).Error())
	c[1].expectRequest(t, u.socketOf(t, c[1]))
	u.finish()
	c[0].socket.Close()
	c[0].expectDisconnect(t) // the new process has closed its descriptor
	if n := u.receiver.Panics.Counts()["arrival"]; n != 1 {
		t.Errorf("%d panics are counted", n)
	}
}

// A process sees the other's death as the end of the stream. So each case shows what the old process does if the
// new one dies at that point, and the reverse.
func TestEitherSideEndsAtEachStep(t *testing.T) {
	faults := map[string]func(message, []int) ([]byte, []int){
		"lost":       func(message, []int) ([]byte, []int) { return nil, nil },
		"first byte": func(m message, fds []int) ([]byte, []int) { return m.encode()[:1], fds },
		"truncated":  func(m message, fds []int) ([]byte, []int) { b := m.encode(); return b[:len(b)-1], fds },
		"other batch": func(m message, fds []int) ([]byte, []int) {
			m.Batch++
			return m.encode(), fds
		},
		"fewer clients": func(m message, fds []int) ([]byte, []int) {
			m.Clients = m.Clients[1:]
			return m.encode(), fds
		},
		"delivered": unchanged,
	}
	steps := []string{stepOffer, stepAccept, stepCommit}
	for i, last := range steps {
		for name, fault := range faults {
			t.Run(last+"/"+name, func(t *testing.T) {
				clients := connect(t, 2)
				u := newUpgrade(t, clients...)
				from, to := u.intercept(t)
				u.start(t)
				for _, step := range steps[:i] {
					forward(t, from, to, step, unchanged)
					from, to = to, from
				}
				forward(t, from, to, last, fault)
				from.Close()
				to.Close()
				delivered := i
				if name == "delivered" {
					delivered++
				}
				for _, c := range clients {
					switch delivered {
					case 0, 1:
						c.expectKept(t, "resumed")
						c.socket.Close()
					case 2: // the client ends with the process that died
						c.expect(t, "committed")
					case 3:
						socket := u.socketOf(t, c)
						c.expectRequest(t, socket)
						socket.Close()
					}
					c.expectDisconnect(t)
				}
				u.finish()
				if n := u.receiver.Totals.Passed.Load(); delivered < len(steps) && n > 0 {
					t.Errorf("%d clients are served without a commit", n)
				}
			})
		}
	}
}

func TestMissingDescriptorDeclinesTheBatch(t *testing.T) {
	clients := connect(t, 3)
	u := newUpgrade(t, clients...)
	toOld, toNew := u.intercept(t)
	u.start(t)
	forward(t, toOld, toNew, stepOffer, func(m message, fds []int) ([]byte, []int) { return m.encode(), fds[1:] })
	forward(t, toNew, toOld, stepAccept, unchanged)
	for _, c := range clients {
		c.expectKept(t, "declined: the new process is out of file descriptors")
	}
}

func TestNoClientWaitsForAStalledProcess(t *testing.T) {
	c := connect(t, 3)
	u := newUpgrade(t, c[:2]...)
	u.sender.ResponseTimeout = time.Nanosecond
	toOld, toNew := u.intercept(t)
	u.start(t)
	c[0].expectKept(t, "resumed")
	c[1].expectKept(t, "resumed")
	u.ready <- c[2]
	c[2].expectKept(t, "resumed")
	forward(t, toOld, toNew, stepOffer, unchanged)
	forward(t, toNew, toOld, stepAccept, unchanged)
	forward(t, toOld, toNew, stepCommit, unchanged)
	testwait.Until(t, "the late clients are withdrawn", func() bool { return u.receiver.Totals.Withdrawn.Load() == 2 })
}

func TestStoppedSenderKeepsItsOfferedClients(t *testing.T) {
	clients := connect(t, 2)
	u := newUpgrade(t, clients...)
	toOld, toNew := u.intercept(t)
	u.start(t)
	forward(t, toOld, toNew, stepOffer, unchanged)
	u.stop()
	for _, c := range clients {
		c.expectKept(t, "resumed")
	}
}

func TestLargeStatesGetTheirOwnBatch(t *testing.T) {
	c := connect(t, 3)
	c[0].state = strings.Repeat("x", MaxState+1)
	c[1].state = c[0].state[:fullBatchBytes]
	u := newUpgrade(t, c...)
	toOld, toNew := u.intercept(t)
	u.start(t)
	forward(t, toOld, toNew, stepOffer, func(m message, _ []int) ([]byte, []int) {
		if len(m.Clients) != 1 || string(m.Clients[0].state) != c[1].state {
			t.Errorf("the offer has %d clients, or another state", len(m.Clients))
		}
		return nil, nil
	})
	if got := <-c[0].outcome; got != "declined: its session state is too large" {
		t.Error(got)
	}
}

// These bytes are version 1, which every later release must still read.
func TestMessageFormat(t *testing.T) {
	for want, m := range map[string]message{
		`{"step":"offer","batch":1,"clients":[{"size":2,"relay":{"pid":7,"version":"v"}},{"size":1}]}abc`: {
			stepOffer, 1, []entry{{Size: 2, Relay: &tlsrelay.Process{PID: 7, Version: "v"}, state: []byte("ab")}, {Size: 1, state: []byte("c")}},
		},
		`{"step":"accept","batch":1,"clients":[{"ok":true},{"reason":"no"}]}`: {stepAccept, 1, []entry{{OK: true}, {Reason: "no"}}},
		`{"step":"commit","batch":1,"clients":[{"ok":true},{}]}`:              {stepCommit, 1, []entry{{OK: true}, {}}},
	} {
		prefix := binary.BigEndian.AppendUint32(nil, uint32(strings.LastIndex(want, "}")+1))
		if got := m.encode(); string(got) != string(prefix)+want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, header := range []string{`{"clients":[{"size":6}]}`, `{"clients":[{"size":-1}]}`, `{"clients":[{"size":99999999}]}`, `{"batch":"secret"}`} {
		f.Add([]byte(header+"secret"), uint32(len(header)))
	}
	f.Fuzz(func(t *testing.T, b []byte, length uint32) {
		if _, err := decode(bytes.NewReader(b), length); err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("the error quotes the message: %v", err)
		}
	})
}
