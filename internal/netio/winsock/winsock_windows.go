package winsock

import (
	"errors"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Events are the results of WSAPoll.
type Events int16

// The events of winsock2.h.
const (
	Failed   Events = 0x1   // POLLERR
	HungUp   Events = 0x2   // POLLHUP, after a FIN as well as after a reset
	Readable Events = 0x100 // POLLRDNORM
)

var wsaPoll = windows.NewLazySystemDLL("ws2_32.dll").NewProc("WSAPoll")

// Poll returns the current events of a socket, without waiting.
func Poll(socket uintptr) Events {
	p := struct {
		socket          uintptr
		events, revents Events
	}{socket: socket, events: Readable}
	if n, _, _ := wsaPoll.Call(uintptr(unsafe.Pointer(&p)), 1, 0); int32(n) < 0 {
		return Failed
	}
	return p.revents
}

// Info is TCP_INFO_v0 of mstcpip.h.
type Info struct {
	_             [0]uint64 // forces the alignment of the C struct
	State         uint32
	_             [6]uint32 // unused fields Mss to MinRttUs
	BytesInFlight uint32
	_             uint32 // unused field Cwnd
	SendWindow    uint32
	_             [12]uint32 // unused fields RcvWnd to SynRetrans
}

// FinWait2 is the Info.State of a connection whose FIN the peer has acknowledged.
const FinWait2 = 6

// InfoOf returns the state of a TCP connection. It fails under Wine.
func InfoOf(c syscall.Conn) (info Info, err error) {
	const sioTCPInfo = windows.IOC_INOUT | windows.IOC_VENDOR | 39
	raw, err := c.SyscallConn()
	if err != nil {
		return info, err
	}
	closed := raw.Control(func(socket uintptr) {
		var version, size uint32
		err = windows.WSAIoctl(windows.Handle(socket), sioTCPInfo, (*byte)(unsafe.Pointer(&version)), uint32(unsafe.Sizeof(version)),
			(*byte)(unsafe.Pointer(&info)), uint32(unsafe.Sizeof(info)), &size, nil, 0)
	})
	return info, errors.Join(closed, err)
}

// SetRetransmissionTimeout sets how long Windows retransmits before it aborts a connection.
func SetRetransmissionTimeout(socket uintptr, d time.Duration) error {
	return windows.SetsockoptInt(windows.Handle(socket), windows.IPPROTO_TCP, windows.TCP_MAXRT, int((d+time.Second-1)/time.Second))
}

// SetSYNRetransmissions limits how often a connection attempt is repeated.
func SetSYNRetransmissions(socket uintptr, n uint8) error {
	const sioTCPInitialRTO, unspecifiedRTT = windows.IOC_IN | windows.IOC_VENDOR | 17, 0xffff
	p := struct {
		rtt uint16
		n   uint8
	}{unspecifiedRTT, n}
	var size uint32
	return windows.WSAIoctl(windows.Handle(socket), sioTCPInitialRTO, (*byte)(unsafe.Pointer(&p)), uint32(unsafe.Sizeof(p)), nil, 0, &size, nil, 0)
}
