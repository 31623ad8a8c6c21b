package nodetest

import (
	"log/slog"
	"testing"
	"time"

	"go.uber.org/goleak"

	"sluice.internal/sluice.git/limits/redisledger"
)

// Main runs the tests of a package that starts nodes, and fails if they leave
// goroutines behind. It is for TestMain.
func Main(m *testing.M) {
	redisledger.LogClient(slog.New(slog.DiscardHandler)) // nodes log the failed calls themselves
	goleak.VerifyTestMain(waitingMain{m}, ignoreRedisRetry)
}

// A pool that cannot reach Redis retries a second later, and only then notices that it is closed.
var ignoreRedisRetry = goleak.IgnoreAnyFunction("github.com/redis/go-redis/v9/internal/pool.(*ConnPool).tryDial")

// waitingMain gives goroutines time to end after the tests. A gossip probe continues after
// Shutdown until its timeout, which is longer than goleak waits.
type waitingMain struct{ *testing.M }

func (m waitingMain) Run() int {
	status := m.M.Run()
	for start := time.Now(); status == 0 && time.Since(start) < 10*time.Second; {
		if goleak.Find(ignoreRedisRetry) == nil { // Find pauses between its attempts
			break
		}
	}
	return status
}
