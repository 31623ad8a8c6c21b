package login

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"

	"github.com/pires/go-proxyproto"

	"sluice.internal/sluice.git/tds"
)

// readFirstBytes reads the first bytes that the client itself has sent. A trusted load balancer may
// have put a PROXY protocol header before them, with the client's address.
func readFirstBytes(socket net.Conn, balancers []netip.Prefix) (head [tds.HeaderSize]byte, from *net.TCPAddr, err error) {
	if _, err := io.ReadFull(socket, head[:]); err != nil || !Trusts(balancers, socket.RemoteAddr()) {
		return head, nil, err
	}
	header, err := readProxyHeader(head[:], socket)
	if err != nil || header == nil {
		return head, nil, err
	}
	h, err := proxyproto.Read(bufio.NewReaderSize(bytes.NewReader(header), len(header)))
	if err != nil {
		return head, nil, fmt.Errorf("%w: %w", tds.ErrProtocol, err)
	}
	if source, _, ok := h.TCPAddrs(); ok && h.Command.IsProxy() { // otherwise the connection is the balancer's own, such as a health check
		from = source
	}
	_, err = io.ReadFull(socket, head[:])
	return head, from, err
}

// maxProxyLine is the longest header of the first version of the PROXY protocol.
const maxProxyLine = 107

var lineEnd = []byte{'\n'}

// readProxyHeader reads the rest of a PROXY protocol header that begins with head, and no more. It returns
// nil if head does not begin a header.
func readProxyHeader(head []byte, r io.Reader) ([]byte, error) {
	switch {
	case bytes.HasPrefix(head, proxyproto.SIGV1):
		header := append(make([]byte, 0, maxProxyLine), head...)
		for !bytes.Contains(header, lineEnd) && len(header) < maxProxyLine {
			n := len(header)
			if _, err := io.ReadFull(r, header[n:n+1]); err != nil {
				return nil, err
			}
			header = header[:n+1]
		}
		return header, nil
	case bytes.HasPrefix(proxyproto.SIGV2, head):
		const fixed = 16
		header := append(make([]byte, 0, fixed), head...)[:fixed]
		if _, err := io.ReadFull(r, header[len(head):]); err != nil {
			return nil, err
		}
		n := binary.BigEndian.Uint16(header[fixed-2:])
		if n > proxyproto.MaxV2HeaderSize {
			return nil, fmt.Errorf("%w: a PROXY header of %d bytes", tds.ErrProtocol, n)
		}
		header = append(header, make([]byte, n)...)
		_, err := io.ReadFull(r, header[fixed:])
		return header, err
	}
	return nil, nil
}

// Trusts reports whether a peer is one of the load balancers that may report a client's address.
func Trusts(balancers []netip.Prefix, peer net.Addr) bool {
	tcp, ok := peer.(*net.TCPAddr)
	if !ok || len(balancers) == 0 {
		return false
	}
	ip := tcp.AddrPort().Addr().Unmap().WithZone("")
	return slices.ContainsFunc(balancers, func(b netip.Prefix) bool { return b.Contains(ip) })
}
