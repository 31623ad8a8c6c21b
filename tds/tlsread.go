package tds

import (
	"errors"
	"net"
)

// maxRecordSize is the size of the largest TLS record, with its header (RFC 5246, 6.2.3).
const maxRecordSize = 5 + 1<<14 + 2048

// ReadRecords is like Read, but decrypts all records that one read of the socket returns, if b has room
// for several. It waits only while it has nothing to return. It may overwrite all of b, and must not
// run concurrently with another read.
func (c *PacketConn) ReadRecords(b []byte) (int, error) {
	source, ok := c.NetConn().(*recordSource)
	if !ok || len(b) < 2*maxRecordSize {
		return c.Read(b)
	}
	// The ciphertext is read into b, at an offset that leaves room for the incomplete record that
	// crypto/tls may hold. A record is longer than its plaintext, so all plaintext fits and never
	// overtakes the ciphertext.
	ciphertext := b[maxRecordSize:]
	source.supply(nil, nil)
	defer source.passThrough()
	for {
		if n, err := c.decryptSupplied(b); n > 0 || err != nil {
			return n, err
		}
		n, err := source.Conn.Read(ciphertext)
		source.supply(ciphertext[:n], err)
	}
}

func (c *PacketConn) decryptSupplied(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var more int
		more, err = c.Read(b[n:])
		n += more
	}
	if errors.Is(err, wouldBlockError{}) {
		return n, nil
	}
	return n, err
}

// recordSource is the connection below a PacketConn's TLS. During ReadRecords, it returns only the bytes
// that were supplied, and so never blocks.
type recordSource struct {
	net.Conn
	supplied []byte
	endErr   error // the error to return after the supplied bytes; nil outside ReadRecords
}

// supply stores the result of a read from the socket.
func (s *recordSource) supply(b []byte, err error) {
	if err == nil {
		err = wouldBlockError{}
	}
	s.supplied = b
	s.endErr = err
}

func (s *recordSource) passThrough() {
	s.supplied = nil
	s.endErr = nil
}

func (s *recordSource) Read(b []byte) (int, error) {
	switch {
	case s.endErr == nil:
		return s.Conn.Read(b)
	case len(s.supplied) == 0:
		return 0, s.endErr
	}
	n := copy(b, s.supplied)
	s.supplied = s.supplied[n:]
	return n, nil
}

// NetConn returns the underlying connection.
func (s *recordSource) NetConn() net.Conn { return s.Conn }

// wouldBlockError looks like an expired deadline, after which crypto/tls can resume an incomplete record.
type wouldBlockError struct{}

func (wouldBlockError) Error() string   { return "tds: no further TLS record has arrived" }
func (wouldBlockError) Timeout() bool   { return true }
func (wouldBlockError) Temporary() bool { return true }
