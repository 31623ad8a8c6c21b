//go:build !linux && !darwin && !windows

package backend

// tuneTimeouts reports that no watchdog runs here: only keep-alive detects a dead peer.
func tuneTimeouts(socket, *Target) bool { return false }

func peerReceivedFIN(socket) bool { return false }
