//go:build !linux

package fleet

// This operating system provides no information about the sockets of an earlier process, so each
// start is treated like a restart of the machine.

func startedAt(int) uint64 { return 0 }

func bootID() string { return processStart.String() }
