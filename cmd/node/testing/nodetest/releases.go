package nodetest

import (
	"strings"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/sandbox"
)

// Releases counts the read-only transactions that nodes have ended on a server.
type Releases struct{ count atomic.Int64 }

// Watch returns options for a server that fails the test if a released transaction had written, locked
// or otherwise differed from an empty one. The server knows that from its own execution, so the check
// does not depend on the analyzer.
func (r *Releases) Watch(t testing.TB, o sandbox.Options) sandbox.Options {
	o.OnRollback = func(batch string, effects []string) {
		if !strings.Contains(batch, testserver.ReleaseComment) {
			return
		}
		r.count.Add(1)
		if len(effects) > 0 {
			t.Errorf("a node released a transaction with the effects %v", effects)
		}
	}
	return o
}

// WatchExternal returns the address of a relay that counts the releases on an external server. It
// records the check of their effects as a skipped subtest.
func (r *Releases) WatchExternal(t *testing.T, server string) string {
	t.Helper()
	t.Run("effects of released transactions", func(t *testing.T) {
		t.Skip("only the embedded server reports what a transaction had done; responses and stored rows are still compared")
	})
	return testserver.CountReleases(t, server, &r.count)
}

// Count returns the number of released transactions.
func (r *Releases) Count() int64 { return r.count.Load() }
