package tds_test

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// TestFirstPacketAlone reads a login whose first packet is in TLS and whose other
// packets follow in plaintext, in the same TCP segment.
func TestFirstPacketAlone(t *testing.T) {
	payload := bytes.Repeat([]byte("login"), 2000)
	msg := tds.AppendMessage(nil, tds.PacketLogin7, 0, 0, tds.DefaultPacketSize, payload)
	for name, split := range map[string][]int{"one record": {tds.DefaultPacketSize}, "records inside the packet": {1, 7, 9, tds.DefaultPacketSize}} {
		t.Run(name, func(t *testing.T) {
			a, b := net.Pipe()
			defer a.Close()
			defer b.Close()
			cert := tdstest.Certificate(t, 0)
			sent := make(chan error, 1)
			go func() {
				gathered := &bufferingConn{Conn: a}
				c := tls.Client(gathered, &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12})
				if err := c.Handshake(); err != nil {
					sent <- err
					return
				}
				gathered.on = true
				from := 0
				for _, to := range split {
					_, _ = c.Write(msg[from:to])
					from = to
				}
				_, err := a.Write(append(gathered.b, msg[from:]...))
				sent <- err
			}()
			sec := tls.Server(tds.NewRecordConn(b), &tls.Config{Certificates: []tls.Certificate{cert}, MaxVersion: tls.VersionTLS12})
			if err := sec.Handshake(); err != nil {
				t.Fatal(err)
			}
			m, err := tds.ReadMessage(tds.NewFirstPacketReader(sec, b), nil, tds.MaxLogin7)
			if err != nil || m.Type != tds.PacketLogin7 || !bytes.Equal(m.Payload, payload) {
				t.Errorf("got %v, %d bytes, %v", m.Type, len(m.Payload), err)
			}
			if err := <-sent; err != nil {
				t.Error(err)
			}
		})
	}
}

// bufferingConn is a connection that buffers writes while its on field is true.
type bufferingConn struct {
	net.Conn
	on bool
	b  []byte
}

func (g *bufferingConn) Write(b []byte) (int, error) {
	if !g.on {
		return g.Conn.Write(b)
	}
	g.b = append(g.b, b...)
	return len(b), nil
}

func TestFirstPacketWithABadHeader(t *testing.T) {
	r := tds.NewFirstPacketReader(bytes.NewReader([]byte{0x10, 1, 0, 3, 0, 0, 0, 0}), errReader{})
	if _, err := io.ReadAll(r); !errors.Is(err, tds.ErrPacketLength) {
		t.Errorf("got %v", err)
	}
}

type errReader struct{}

func (errReader) Read([]byte) (int, error) { return 0, errors.New("not to be read") }
