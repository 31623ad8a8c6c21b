package session

import (
	"context"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// inVirtualTime runs a test in parallel with others, on a clock that advances only while all of the test's
// goroutines wait. Use it for every test that depends on a hold, a wait, a lookup or a timeout:
//
//	func TestQueueTimeout(t *testing.T) { inVirtualTime(t, testQueueTimeout) }
//	t.Run(name, virtual(func(t *testing.T) { ... }))
//	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) { ... }))
//
// Inside, use startNode, newServer, startSandbox and dial with the same t. They then connect in memory.
// Call neither t.Run nor t.Parallel there. Requests take no time, so durations can be compared exactly, and
// a loop of requests must call pause to let time pass. synctest.Wait lets the node finish what needs no
// time. A client's read fails after testwait.Timeout, so pause before a later response.
//
// Clients have no sockets here: they are not parked or passed, their responses are not buffered, and a
// disconnect shows only when the node reads. Test those things in real time. If a test hangs, look for a
// goroutine that waits for a mutex, or for a channel that was made outside. Either stops the clock.
func inVirtualTime(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()
	testnet.Virtual(t, test)
}

// virtual is inVirtualTime for a subtest.
func virtual(test func(*testing.T)) func(*testing.T) {
	return func(t *testing.T) { inVirtualTime(t, test) }
}

// virtualWith is like virtual, for the callback of eachManualCommit and similar functions, which call t.Parallel themselves.
func virtualWith[T any](test func(*testing.T, T)) func(*testing.T, T) {
	return func(t *testing.T, arg T) { testnet.Virtual(t, func(t *testing.T) { test(t, arg) }) }
}

// pause lets d pass.
func pause(d time.Duration) { testwait.Pause(context.Background(), d) }

// startSandbox starts the emulator on the test's network, until the test ends.
func startSandbox(t testing.TB, o sandbox.Options) *sandbox.Server {
	t.Helper()
	o.NewListener = testnet.ListenHook(t)
	srv, err := sandbox.Start(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = srv.Close() })
	return srv
}
