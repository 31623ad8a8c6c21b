package gossip

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// maxMessage is the largest message of a link, in bytes.
const maxMessage = 1 << 20

// A frame consists of a one-byte kind, a three-byte length and the payload.
const (
	frameHeader = 4

	frameMessage byte = 0
	framePing    byte = 1
	framePong    byte = 2
	frameHello   byte = 3
)

func appendFrameHeader(b []byte, kind byte, length int) []byte {
	return binary.BigEndian.AppendUint32(b, uint32(kind)<<24|uint32(length))
}

// badFrame is the error for a header that is not valid in this protocol.
type badFrame [frameHeader]byte

func (h badFrame) Error() string { return fmt.Sprintf("bytes %x are not a frame", h[:]) }
func (h badFrame) Unwrap() error { return errNotPeer }

// isTLS reports whether h starts a TLS handshake or alert record.
func (h badFrame) isTLS() bool { return (h[0] == 0x16 || h[0] == 0x15) && h[1] == 3 }

// readFrame reads one frame of at most limit bytes. Above 64 KiB, memory grows with the
// bytes received, not with the length that the header claims.
func readFrame(r io.Reader, limit int) (kind byte, data []byte, err error) {
	var h [frameHeader]byte
	if _, err := io.ReadFull(r, h[:]); err != nil {
		return 0, nil, err
	}
	v := binary.BigEndian.Uint32(h[:])
	kind, length := byte(v>>24), int(v&0xffffff)
	switch {
	case kind > frameHello, kind != frameMessage && kind != frameHello && length > 0:
		return 0, nil, badFrame(h)
	case length > limit:
		return 0, nil, fmt.Errorf("frame of %d bytes, limit %d: %w", length, limit, errTooLarge)
	case length == 0:
		return kind, nil, nil
	}
	const atOnce = 64 << 10
	if length <= atOnce {
		data = make([]byte, length)
		_, err = io.ReadFull(r, data)
	} else {
		var b bytes.Buffer
		_, err = io.CopyN(&b, r, int64(length))
		data = b.Bytes()
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return kind, data, err
}

// helloMagic starts a hello. Its last byte is the version of the hello format.
const helloMagic = "sluice\x01"

// maxHello exceeds the size of any valid hello.
const maxHello = 512

// hello is the first frame that each side sends.
type hello struct {
	protocol    int
	cluster, id string
	call        bool // the connection carries calls instead of messages
}

// helloCall follows the ID in the hello of a call. It is the version of the call format.
const helloCall byte = 1

func (h hello) frame() []byte {
	b := append(make([]byte, frameHeader, maxHello), helloMagic...)
	b = binary.AppendUvarint(b, uint64(h.protocol))
	b = appendField(appendField(b, h.cluster), h.id)
	if h.call {
		b = append(b, helloCall)
	}
	appendFrameHeader(b[:0], frameHello, len(b)-frameHeader)
	return b
}

func decodeHello(b []byte) (hello, error) {
	rest, ok := bytes.CutPrefix(b, []byte(helloMagic))
	if !ok {
		return hello{}, fmt.Errorf("greeting %.16q: %w", b, errNotPeer)
	}
	r := reader{b: rest}
	p := r.uvarint()
	h := hello{cluster: string(r.field(maxCluster)), id: string(r.field(maxID))}
	if r.bad || p > 1<<30 || !printable(h.cluster, maxCluster) || !printable(h.id, maxID) {
		return hello{}, fmt.Errorf("greeting: %w", errNotPeer)
	}
	h.protocol, h.call = int(p), r.byte() == helloCall
	return h, nil
}

// readHello reads the other side's hello. Anything else is classified by its first
// bytes: it usually comes from a peer that uses TLS, or from an unrelated program.
func readHello(r io.Reader) (hello, error) {
	kind, data, err := readFrame(r, maxHello)
	var bad badFrame
	switch {
	case errors.As(err, &bad) && bad.isTLS():
		return hello{}, fmt.Errorf("the peer uses TLS, but this node has no secret key: %w", errOtherKey)
	case errors.Is(err, errTooLarge):
		return hello{}, fmt.Errorf("greeting: %w: %w", err, errNotPeer)
	case err != nil:
		return hello{}, err
	case kind != frameHello:
		return hello{}, fmt.Errorf("no greeting: %w", errNotPeer)
	}
	return decodeHello(data)
}

// check compares the other side's hello with ours.
func (h hello) check(other hello) error {
	switch {
	case other.cluster != h.cluster:
		return fmt.Errorf("peer %s is in cluster %s, and this node is in %s: %w", sanitize(other.id), sanitize(other.cluster), h.cluster, errOtherCluster)
	case other.protocol != h.protocol:
		return fmt.Errorf("%s uses version %d, and this node uses %d: %w", sanitize(other.id), other.protocol, h.protocol, errOtherProtocol)
	}
	return nil
}
