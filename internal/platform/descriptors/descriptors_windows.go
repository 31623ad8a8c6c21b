package descriptors

import (
	"errors"
	"net"
)

// Pair fails.
func Pair() (*net.UnixConn, int, error) { return nil, -1, errors.ErrUnsupported }

// Duplicate fails.
func Duplicate(net.Conn) (int, error) { return -1, errors.ErrUnsupported }

// Close does nothing.
func Close(...int) {}

// Write fails.
func Write(*net.UnixConn, []byte, []int) error { return errors.ErrUnsupported }

// Read fails.
func Read(*net.UnixConn, []byte) ([]int, error) { return nil, errors.ErrUnsupported }

// PeerClosed returns false.
func PeerClosed(*net.UnixConn) bool { return false }
