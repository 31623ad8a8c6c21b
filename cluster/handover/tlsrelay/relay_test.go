package tlsrelay

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/netio/liveness"
	"sluice.internal/sluice.git/internal/platform/descriptors"
	"sluice.internal/sluice.git/internal/testing/testleak"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
	"sluice.internal/sluice.git/tds/tdstest"
)

func TestMain(m *testing.M) { testleak.Main(m) }

// rig is a client, the relay's connections, and the session's end.
type rig struct {
	*Relay
	client, secure *tls.Conn
	wire           *heldConn
	socket         *net.TCPConn
	inner          *net.UnixConn
	session        *Conn
}

// heldConn collects the client's records instead of sending them, while held is set.
type heldConn struct {
	net.Conn
	held *bytes.Buffer
}

func (c *heldConn) Write(b []byte) (int, error) {
	if c.held != nil {
		return c.held.Write(b)
	}
	return c.Conn.Write(b)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, w io.Writer, b []byte) {
	t.Helper()
	_, err := w.Write(b)
	must(t, err)
}

func expect(t *testing.T, r io.Reader, want []byte) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(r, got); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("did not get the %d bytes that were sent: %v", len(want), err)
	}
}

// withAndWithoutPoller also runs a test as on a system that cannot park connections.
func withAndWithoutPoller(t *testing.T, test func(*testing.T, *rig)) {
	t.Run("poller", func(t *testing.T) {
		relay, err := New(net.KeepAliveConfig{})
		must(t, err)
		test(t, newRig(t, relay))
	})
	t.Run("goroutines", func(t *testing.T) { test(t, newRig(t, &Relay{})) })
}

func newRig(t *testing.T, relay *Relay) *rig {
	relay.grace = time.Hour
	dialed, socket := tdstest.Pair(t)
	inner, fd, err := descriptors.Pair()
	must(t, err)
	far, err := descriptors.UnixConn(fd)
	must(t, err)
	r := &rig{Relay: relay, wire: &heldConn{Conn: dialed}, socket: socket, inner: inner, session: new(ConnCounts).Conn(far, Process{})}
	r.client = tls.Client(r.wire, &tls.Config{InsecureSkipVerify: true})
	r.secure = tls.Server(socket, tds.NewServerTLS(&tls.Config{Certificates: []tls.Certificate{tdstest.Certificate(t, 0)}}).Wrapped)
	shaken := make(chan error, 1)
	go func() { shaken <- r.secure.Handshake() }()
	must(t, errors.Join(r.client.Handshake(), <-shaken))
	t.Cleanup(func() {
		far.Close()
		testwait.Returns(t, "the relay ends", r.Wait)
		if r.Clients() != 0 {
			t.Errorf("%d clients remain", r.Clients())
		}
	})
	return r
}

func (r *rig) start() { r.Add(r.socket, r.secure, r.inner) }

func (r *rig) awaitParked(t *testing.T) {
	if r.poller != nil && idle.Supported {
		testwait.Until(t, "both directions are parked", func() bool { return r.poller.Len() == 2 })
	}
}

func packet(size int) []byte {
	return tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.MaxPacketSize, bytes.Repeat([]byte{resetMark}, size))
}

func marsFrame(size int) []byte {
	p := packet(size)
	return append(smp.Header{Flag: smp.Data, Length: smp.HeaderSize + len(p)}.Append(nil), p...)
}

func TestBufferedAndIncompleteRecordsAreForwarded(t *testing.T) {
	withAndWithoutPoller(t, func(t *testing.T, r *rig) {
		r.wire.held = new(bytes.Buffer)
		for _, text := range []string{"one", "two", "three"} {
			write(t, r.client, []byte(text))
		}
		write(t, r.wire.Conn, r.wire.held.Next(r.wire.held.Len()-1))
		expect(t, r.secure, []byte("o"))
		r.start()
		expect(t, r.session, []byte("netwo"))
		r.awaitParked(t)
		write(t, r.wire.Conn, r.wire.held.Bytes())
		expect(t, r.session, []byte("three"))
		r.awaitParked(t)
	})
}

func TestEachFrameHasItsOwnRecord(t *testing.T) {
	for _, frame := range []func(int) []byte{packet, marsFrame} {
		withAndWithoutPoller(t, func(t *testing.T, r *rig) {
			r.start()
			random := rand.New(rand.NewPCG(1, 1))
			var frames [][]byte
			for range 100 {
				frames = append(frames, frame(1+random.IntN(16000)))
			}
			go func() {
				for rest := bytes.NewBuffer(slices.Concat(frames...)); rest.Len() > 0; {
					_, _ = r.session.Write(rest.Next(1 + random.IntN(4<<random.IntN(16))))
				}
			}()
			b := make([]byte, 1<<16)
			for i, want := range frames {
				if n, err := r.client.Read(b); err != nil || !bytes.Equal(b[:n], want) {
					t.Fatalf("record %d has %d bytes, want %d; %v", i, n, len(want), err)
				}
			}
			r.awaitParked(t)
		})
	}
}

func TestLastResponseIsDeliveredWithoutCloseNotify(t *testing.T) {
	withAndWithoutPoller(t, func(t *testing.T, r *rig) {
		last := append(packet(tds.MaxPacketSize), packet(100)[:107]...)
		r.start()
		write(t, r.session, last)
		must(t, r.session.Close())
		expect(t, r.client, last)
		if _, err := r.client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("after the response: %v", err)
		}
	})
	withAndWithoutPoller(t, func(t *testing.T, r *rig) {
		r.start()
		must(t, r.session.Close())
		if rest, err := io.ReadAll(r.wire); len(rest) > 0 || err != nil {
			t.Errorf("the client got %x, %v", rest, err)
		}
	})
}

func TestSessionCanResetTheConnection(t *testing.T) {
	withAndWithoutPoller(t, func(t *testing.T, r *rig) {
		r.start()
		testwait.Until(t, "the handshake is acknowledged", func() bool { return !liveness.HasUnackedData(r.socket) })
		must(t, r.session.SetLinger(0))
		if _, err := r.wire.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("the client got %v", err)
		}
	})
}

func TestSessionSeesTheClientLeave(t *testing.T) {
	withAndWithoutPoller(t, func(t *testing.T, r *rig) {
		r.start()
		r.awaitParked(t)
		write(t, r.client, []byte("last"))
		must(t, r.wire.Close())
		if got, err := io.ReadAll(r.session); string(got) != "last" || err != nil {
			t.Errorf("the session got %q, %v", got, err)
		}
	})
}

func TestClientThatDoesNotReadLastsAsLongAsItsSession(t *testing.T) {
	withAndWithoutPoller(t, func(t *testing.T, r *rig) {
		r.grace = time.Millisecond
		must(t, r.socket.SetWriteBuffer(4096))
		r.start()
		var writing sync.WaitGroup
		writing.Go(func() {
			for err := error(nil); err == nil; {
				_, err = r.session.Write(packet(30000))
			}
		})
		testwait.Pause(t.Context(), 50*r.grace)
		write(t, r.client, []byte("attention"))
		expect(t, r.session, []byte("attention"))
		must(t, r.session.Close())
		writing.Wait()
		testwait.Returns(t, "the relay ends", r.Wait)
	})
}

func FuzzWholeFrames(f *testing.F) {
	f.Add(append(packet(3), resetMark))
	f.Add(append(marsFrame(3), smp.ID))
	f.Add(make([]byte, 8))
	f.Fuzz(func(t *testing.T, b []byte) {
		whole, err := completeFramesLength(b)
		if err == nil && len(b)-whole >= responseBufferSize {
			t.Error("an incomplete frame fills the buffer")
		}
		if again, err := completeFramesLength(b[:whole]); again != whole || err != nil {
			t.Errorf("%d bytes are whole, then %d; %v", whole, again, err)
		}
	})
}
