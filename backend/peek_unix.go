//go:build unix && (!linux || !(amd64 || arm64))

package backend

import "syscall"

func peekFD(fd uintptr, b *[1]byte) error {
	_, _, err := syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
	return err
}
