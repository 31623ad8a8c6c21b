//go:build !linux

package fleet

// This system tells nothing about the sockets of an earlier process, so each start is treated like
// a restart of the machine.

func startedAt(int) uint64 { return 0 }

func bootID() string { return processStart.String() }
