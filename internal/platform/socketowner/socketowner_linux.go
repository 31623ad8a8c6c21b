package socketowner

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Supported is true if this system reports the owners of sockets.
const Supported = true

// lookUp returns the owner of the socket at peer that is connected to local. Both sources show a socket that its process
// has closed with inode 0, and often as root's. Such a socket has no owner.
func lookUp(peer, local netip.AddrPort) (uid uint32, ok bool) {
	if uid, ok = askKernel(peer, local); ok {
		return uid, true
	}
	// Some kernels and sandboxes lack sock_diag. These tables are slower, because they list every client of the node.
	if peer.Addr().Is4() {
		if uid, ok = searchTable("/proc/self/net/tcp", peer, local); ok {
			return uid, true
		}
	}
	return searchTable("/proc/self/net/tcp6", as6(peer), as6(local))
}

// diagID is struct inet_diag_sockid; see sock_diag(7).
type diagID struct {
	SourcePort, DestinationPort [2]byte
	Source, Destination         [16]byte
	Interface                   uint32
	Cookie                      uint64
}

// diagRequest is a netlink message with a struct inet_diag_req_v2.
type diagRequest struct {
	Header           unix.NlMsghdr
	Family, Protocol uint8
	_                [2]byte
	States           uint32
	ID               diagID
}

// diagResponse is a netlink message with a struct inet_diag_msg.
type diagResponse struct {
	Header     unix.NlMsghdr
	_          [4]byte
	ID         diagID
	_          [12]byte
	UID, Inode uint32
}

func newDiagRequest(peer, local netip.AddrPort) diagRequest {
	r := diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, States: ^uint32(0)}
	if peer.Addr().Is4() {
		r.Family = unix.AF_INET
	}
	r.Header = unix.NlMsghdr{Len: uint32(binary.Size(r)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	r.ID.Cookie = ^uint64(0) // any socket
	binary.BigEndian.PutUint16(r.ID.SourcePort[:], peer.Port())
	binary.BigEndian.PutUint16(r.ID.DestinationPort[:], local.Port())
	copy(r.ID.Source[:], peer.Addr().AsSlice())
	copy(r.ID.Destination[:], local.Addr().AsSlice())
	return r
}

// askKernel looks up one socket with sock_diag. The kernel responds before the request's send returns.
func askKernel(peer, local netip.AddrPort) (uid uint32, ok bool) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, false
	}
	defer func() { _ = unix.Close(fd) }()
	request := newDiagRequest(peer, local)
	message, _ := binary.Append(nil, binary.NativeEndian, request) // cannot fail: the type has a fixed size
	if err := unix.Sendto(fd, message, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return 0, false
	}
	message = make([]byte, 4096)
	n, from, err := unix.Recvfrom(fd, message, 0)
	if sender, isNetlink := from.(*unix.SockaddrNetlink); err != nil || !isNetlink || sender.Pid != 0 {
		return 0, false
	}
	var r diagResponse
	if _, err := binary.Decode(message[:n], binary.NativeEndian, &r); err != nil {
		return 0, false
	}
	// If the connection is gone, the kernel describes a listener on peer's port instead. That has no destination port.
	return r.UID, r.Header.Type == unix.SOCK_DIAG_BY_FAMILY && r.ID.DestinationPort == request.ID.DestinationPort && r.Inode != 0
}

// searchTable looks up a socket in a table of /proc.
func searchTable(path string, peer, local netip.AddrPort) (uid uint32, ok bool) {
	const uidField, inodeField = 7, 9
	f, err := os.Open(path)
	if err != nil {
		return 0, false
	}
	defer f.Close()
	addresses := ": " + tableAddress(peer) + " " + tableAddress(local) + " "
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if !strings.Contains(lines.Text(), addresses) {
			continue
		}
		if fields := strings.Fields(lines.Text()); len(fields) > inodeField && fields[inodeField] != "0" {
			n, err := strconv.ParseUint(fields[uidField], 10, 32)
			return uint32(n), err == nil
		}
	}
	return 0, false
}

// tableAddress formats an address as /proc does: as 32-bit words in the machine's byte order.
func tableAddress(a netip.AddrPort) string {
	var text strings.Builder
	for b := a.Addr().AsSlice(); len(b) > 0; b = b[4:] {
		fmt.Fprintf(&text, "%08X", binary.NativeEndian.Uint32(b))
	}
	return fmt.Sprintf("%s:%04X", &text, a.Port())
}

// as6 returns an address as an IPv6 socket has it. Java uses such sockets for IPv4 too.
func as6(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(a.Addr().As16()), a.Port())
}
