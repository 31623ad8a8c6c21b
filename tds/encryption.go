package tds

import (
	"io"
	"net"
)

// Offer is a server's encryption policy for client connections.
type Offer int

// Encryption policies, from least to most strict.
const (
	OfferNone     Offer = iota // nothing is encrypted
	OfferOptional              // encrypts the login, and the rest on request, like SQL Server without Force Encryption
	OfferFull                  // encrypts everything for clients that support encryption
	OfferRequired              // encrypts everything or refuses the client, like SQL Server with Force Encryption
)

// AnswerEncryption returns a server's response to a client's ENCRYPTION value
// (MS-TDS 3.3.5.1, the table of the ENCRYPTION option). A response of EncryptOff
// encrypts only the login, EncryptOn and EncryptRequired everything, and
// EncryptNotSupported nothing. ok is false if negotiation fails: the response
// must still be sent, and one side then gives up.
func AnswerEncryption(client Encryption, o Offer) (answer Encryption, ok bool) {
	switch client &^ EncryptClientCert {
	case EncryptOff:
		switch o {
		case OfferNone:
			return EncryptNotSupported, true
		case OfferOptional:
			return EncryptOff, true
		}
		return EncryptRequired, true
	case EncryptOn, EncryptRequired:
		if o == OfferNone {
			return EncryptNotSupported, false
		}
		return EncryptOn, true
	default: // NOT_SUP and undefined values
		if o == OfferRequired {
			return EncryptRequired, false
		}
		return EncryptNotSupported, true
	}
}

// RecordConn keeps crypto/tls from reading past the end of a TLS record. Login-only encryption
// needs this: plaintext TDS follows the login's last record, and would be lost if crypto/tls read
// it ahead.
type RecordConn struct {
	net.Conn
	header [5]byte // type u8, version u16, length u16 (RFC 5246, 6.2.1)
	nhead  int
	left   int // bytes of the current record's body not yet read
}

// NewRecordConn wraps the connection that crypto/tls will read from.
func NewRecordConn(c net.Conn) *RecordConn { return &RecordConn{Conn: c} }

// Read returns bytes of one record at most.
func (r *RecordConn) Read(b []byte) (int, error) {
	limit := r.left
	if limit == 0 {
		limit = len(r.header) - r.nhead
	}
	n, err := r.Conn.Read(b[:min(len(b), limit)])
	if r.left > 0 {
		r.left -= n
		return n, err
	}
	r.nhead += copy(r.header[r.nhead:], b[:n])
	if r.nhead == len(r.header) {
		r.nhead = 0
		r.left = int(r.header[3])<<8 | int(r.header[4])
	}
	return n, err
}

// FirstPacketReader reads a message of which only the first packet is encrypted, such as
// a LOGIN7 after EncryptOff. It reads that packet from the TLS connection, and the rest
// from the plaintext one.
type FirstPacketReader struct {
	secure, plain io.Reader
	header        [HeaderSize]byte
	nhead         int
	left          int // payload bytes of the first packet not yet read
}

// NewFirstPacketReader returns a reader for one message.
func NewFirstPacketReader(secure, plain io.Reader) *FirstPacketReader {
	return &FirstPacketReader{secure: secure, plain: plain}
}

// Read implements io.Reader.
func (r *FirstPacketReader) Read(b []byte) (int, error) {
	if r.nhead < HeaderSize {
		n, err := r.secure.Read(b[:min(len(b), HeaderSize-r.nhead)])
		r.nhead += copy(r.header[r.nhead:], b[:n])
		if r.nhead == HeaderSize && err == nil {
			h, err := ParseHeader(r.header[:])
			if err != nil {
				return n, err
			}
			r.left = h.Length - HeaderSize
		}
		return n, err
	}
	if r.left == 0 {
		return r.plain.Read(b)
	}
	n, err := r.secure.Read(b[:min(len(b), r.left)])
	r.left -= n
	return n, err
}
