// Package neterr recognizes network errors whose numbers differ between operating systems.
package neterr

import (
	"errors"
	"syscall"
)

// Winsock's error numbers. On Windows, no system call returns syscall.ECONNRESET and the like.
const (
	wsaAccess    = syscall.Errno(10013) // the port is reserved, or bound exclusively
	wsaAddrInUse = syscall.Errno(10048)
	wsaConnReset = syscall.Errno(10054)
)

// IsAddressInUse reports whether err means that another socket or a reservation has the port.
func IsAddressInUse(err error) bool {
	return errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, wsaAddrInUse) || errors.Is(err, wsaAccess)
}

// IsReset reports whether err means that the connection was reset.
func IsReset(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, wsaConnReset)
}
