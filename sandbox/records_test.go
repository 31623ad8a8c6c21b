package sandbox

import (
	"errors"
	"io"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// A server drops the connection of a client whose TLS records do not align with its packets, which
// an emulator that reads a stream would never notice.
func TestTLSRecordsFollowPackets(t *testing.T) {
	long := "rows 1 -- " + string(make([]byte, 3000))
	for name, c := range map[string]struct {
		cut  func(message []byte) [][]byte // splits the message into TLS records
		good bool
	}{
		"a record for each packet":    {func(m []byte) [][]byte { return [][]byte{m[:4096], m[4096:]} }, true},
		"a packet in several records": {func(m []byte) [][]byte { return [][]byte{m[:1000], m[1000:4096], m[4096:]} }, true},
		"two packets in a record":     {func(m []byte) [][]byte { return [][]byte{m} }, false},
		"a record goes on":            {func(m []byte) [][]byte { return [][]byte{m[:4100], m[4100:]} }, false},
		"a header in two records":     {func(m []byte) [][]byte { return [][]byte{m[:5], m[5:4096], m[4096:]} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := startFake(t, Options{})
			cl := dial(t, s)
			cl.preLogin(tds.EncryptOn)
			cl.conn = cl.wrapTLS()
			cl.login(tds.Login7{UserName: "sa"})
			m := tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, cl.size, tds.SQLBatch{Text: long}.Append(nil, cl.version))
			for _, record := range c.cut(m) {
				if _, err := cl.conn.Write(record); err != nil && c.good {
					t.Fatal(err)
				}
			}
			got, err := cl.tryRecv()
			if c.good {
				if err != nil || len(got.Payload) == 0 {
					t.Fatalf("%d bytes, %v", len(got.Payload), err)
				}
				return
			}
			for err == nil {
				_, err = cl.tryRecv()
			}
			if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("the connection ended with %v", err)
			}
		})
	}
}
