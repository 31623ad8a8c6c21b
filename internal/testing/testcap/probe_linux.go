package testcap

import (
	"os"

	"golang.org/x/sys/unix"
)

// probeSocketFilter tries a filter, because older kernels require no capability.
func probeSocketFilter() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer os.NewFile(uintptr(fd), "probe").Close()
	drop := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &drop})
}

func probeNamespaces() error { return effective(unix.CAP_SYS_ADMIN, unix.CAP_NET_ADMIN) }

func probeOtherAccounts() error { return effective(unix.CAP_SETUID, unix.CAP_SETGID, unix.CAP_CHOWN) }

// effective returns an error unless the process has all of the capabilities. The user ID does not
// show that: root can lack them too, as in a container.
func effective(capabilities ...int) error {
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return err
	}
	for _, c := range capabilities {
		if sets[c/32].Effective&(1<<(c%32)) == 0 {
			return os.ErrPermission
		}
	}
	return nil
}
