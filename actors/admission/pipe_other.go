//go:build unix && !linux

package admission

import "syscall"

func readByte(fd uintptr, b *[1]byte) error {
	_, err := syscall.Read(int(fd), b[:])
	return err
}

func writeByte(fd uintptr, b *[1]byte) error {
	_, err := syscall.Write(int(fd), b[:])
	return err
}
