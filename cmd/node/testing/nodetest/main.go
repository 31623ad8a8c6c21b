package nodetest

import (
	"log/slog"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testleak"
	"sluice.internal/sluice.git/limits/redisledger"
)

// Main runs the tests of a package that starts nodes, and fails if they leave
// goroutines behind. It is for TestMain.
func Main(m *testing.M) {
	redisledger.LogClient(slog.New(slog.DiscardHandler)) // nodes log the failed calls themselves
	testleak.Main(m)
}
