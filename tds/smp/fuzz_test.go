package smp

import (
	"bytes"
	"io"
	"net"
	"testing"
)

// oneWay is a connection over which a client has sent some bytes, and hung up.
type oneWay struct {
	net.Conn // supplies the methods that are never called
	bytes.Reader
}

func (s *oneWay) Read(p []byte) (int, error)  { return s.Reader.Read(p) }
func (s *oneWay) Write(p []byte) (int, error) { return len(p), nil }
func (s *oneWay) Close() error                { return nil }

// Whatever a client sends, its sessions end with the connection, and never exceed the
// limit.
func FuzzMux(f *testing.F) {
	payload := message([]byte("SELECT 1"))
	begin := Header{Flag: Syn, Length: HeaderSize, Window: 4}.Append(nil)
	data := Header{Flag: Data, Length: HeaderSize + len(payload), Seq: 1, Window: 4}.Append(nil)
	f.Add(append(append(begin, data...), payload...))
	f.Add([]byte{0x53})
	f.Fuzz(func(t *testing.T, b []byte) {
		const most = 3
		m := New(&oneWay{Reader: *bytes.NewReader(b)}, Server, most)
		for {
			s, err := m.Accept()
			if err != nil {
				break
			}
			if n, err := io.Copy(io.Discard, s); n > int64(len(b)) {
				t.Errorf("%d bytes of %d, %v", n, len(b), err)
			}
			_ = s.Close()
		}
		_ = m.Close()
	})
}
