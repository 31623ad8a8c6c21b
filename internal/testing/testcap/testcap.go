// Package testcap skips tests that need a Linux capability which the process lacks.
//
// Call its functions in a top-level test, before the test starts anything. `make test-privileged`
// finds the tests by those calls.
package testcap

import (
	"os"
	"testing"
)

// requiredVariable names the environment variable that turns the skips into failures. It lacks the
// prefix SLUICE_, because a node warns of such a variable if it matches no key.
const requiredVariable = "TESTCAP_REQUIRED"

// SocketFilter skips the test unless it can attach a filter to a TCP socket, as tdstest.Deafen and
// the emulator's Vanish do. Current Linux kernels require CAP_NET_ADMIN for that.
func SocketFilter(tb testing.TB) {
	tb.Helper()
	require(tb, "CAP_NET_ADMIN, to filter a TCP socket", probeSocketFilter())
}

// Namespaces skips the test unless it can create namespaces, and network devices in them.
func Namespaces(tb testing.TB) {
	tb.Helper()
	require(tb, "CAP_SYS_ADMIN and CAP_NET_ADMIN, to create namespaces", probeNamespaces())
}

// OtherAccounts skips the test unless it can act as another user, and give files to that user.
func OtherAccounts(tb testing.TB) {
	tb.Helper()
	require(tb, "CAP_SETUID, CAP_SETGID and CAP_CHOWN, to act as another user", probeOtherAccounts())
}

func require(tb testing.TB, what string, lack error) {
	tb.Helper()
	if lack == nil {
		return
	}
	if os.Getenv(requiredVariable) != "" {
		tb.Fatalf("%s is set, but the test lacks %s: %v", requiredVariable, what, lack)
	}
	tb.Skipf("needs %s: %v", what, lack)
}
