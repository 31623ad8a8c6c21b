//go:build !linux || 386

package rawio

import "syscall"

const Supported = false

func ReadFD(uintptr, []byte) (int, syscall.Errno)  { return 0, syscall.EINVAL }
func WriteFD(uintptr, []byte) (int, syscall.Errno) { return 0, syscall.EINVAL }
