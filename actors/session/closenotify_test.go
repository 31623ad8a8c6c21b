package session

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"io"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// After a close_notify, FreeTDS loops forever in the next call of a program that has ignored the error.
func TestFatalErrorIsTheLastTLSRecord(t *testing.T) {
	t.Parallel()
	const applicationData, headerSize = 23, 5
	s := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if text == "slow" {
			return nil
		}
		return answerAll(c, m, text)
	}))
	n := startWithSlots(t, s, 1, withTLS)
	cfg := credentials()
	cfg.Encryption, cfg.TLS = tds.EncryptOn, n.clientTLS()
	cfg.TLS.MaxVersion = tls.VersionTLS12 // later versions hide the type of a record
	c := n.dial()
	socket := c.Conn()
	if err := c.Connect(cfg); err != nil {
		t.Fatal(err)
	}
	startSlow(t, s, c)
	n.revokeSlots()
	rest, err := io.ReadAll(socket)
	var types []byte
	for ; len(rest) >= headerSize; rest = rest[headerSize+binary.BigEndian.Uint16(rest[3:]):] {
		types = append(types, rest[0])
	}
	if err != nil || !bytes.Equal(types, []byte{applicationData}) {
		t.Errorf("records of the types %v, %v; want only the error", types, err)
	}
}
