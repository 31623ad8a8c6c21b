package nodetest

import (
	"log/slog"
	"testing"

	"go.uber.org/goleak"

	"sluice.internal/sluice.git/limits/redisledger"
)

// Main runs the tests of a package that starts nodes, and fails if they leave
// goroutines behind. It is for TestMain.
func Main(m *testing.M) {
	redisledger.LogClient(slog.New(slog.DiscardHandler)) // nodes log the failed calls themselves
	goleak.VerifyTestMain(m,
		// A pool that cannot reach Redis retries a second later, and only then notices that it is
		// closed.
		goleak.IgnoreAnyFunction("github.com/redis/go-redis/v9/internal/pool.(*ConnPool).tryDial"),
		// A probe of a stopped member waits for its timeout, even after Shutdown. A member that was
		// not shut down still leaves its listeners behind.
		goleak.IgnoreTopFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"),
	)
}
