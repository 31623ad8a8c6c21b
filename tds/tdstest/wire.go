package tdstest

import (
	"net"

	"sluice.internal/sluice.git/tds"
)

const (
	// maxMessage bounds the messages either side accepts, in bytes.
	maxMessage = 16 << 20
	// handshakeBudget is the maximum number of bytes read during a TLS handshake.
	handshakeBudget = 256 << 10
)

// wire is one end of a connection: messages over plain TCP, TLS, or TLS for the
// login only.
type wire struct {
	raw        net.Conn // the original connection
	conn       net.Conn // the original connection, or the TLS connection over it
	packetSize int
	spid       uint16
}

func newWire(c net.Conn) wire { return wire{raw: c, conn: c, packetSize: tds.DefaultPacketSize} }

// send writes one message in a single Write.
func (w *wire) send(typ tds.PacketType, status tds.Status, payload []byte) error {
	_, err := w.conn.Write(tds.AppendMessage(nil, typ, status, w.spid, w.packetSize, payload))
	return err
}

// read reads one message.
func (w *wire) read() (tds.Message, error) { return tds.ReadMessage(w.conn, nil, maxMessage) }
