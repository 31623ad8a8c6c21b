package leak

import (
	"math/rand/v2"
	"sync"
	"time"

	"sluice.internal/sluice.git/sandbox"
)

// inject makes the server misbehave at random until the returned function is
// called.
func (x *trial) inject() (stop func()) {
	if x.faults == 0 || x.pooledServer == nil {
		return func() {}
	}
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		r := rand.New(rand.NewPCG(x.seed, 1<<32))
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for next := int64(0); ; {
			select {
			case <-done:
				return
			case <-tick.C:
			}
			if x.responsesCompared.Load() < next {
				continue
			}
			// Count responses, not time, so that a slow machine also makes progress.
			next = x.responsesCompared.Load() + r.Int64N(2*x.faults) + 1
			name := x.fault(r, done)
			x.mu.Lock()
			x.faultCounts[name]++
			x.mu.Unlock()
		}
	})
	return func() {
		close(done)
		wg.Wait()
		x.pooledServer.ClearFaults()
		x.pooledServer.KillAll() // closes the connections that have a permanent fault
	}
}

// permanentFaults are the faults that last until their connection closes.
var permanentFaults = []sandbox.FaultKind{
	sandbox.RefuseConnect, sandbox.StallLogin, sandbox.StallResponse, sandbox.CutMidRow, sandbox.LateAnswer, sandbox.Garbage,
	sandbox.GarbageTokens, sandbox.DieMidRow, sandbox.RejectReset, sandbox.CloseOnReset, sandbox.DropAttention,
}

// fault injects one random fault and returns its name.
func (x *trial) fault(r *rand.Rand, done <-chan struct{}) string {
	switch r.IntN(8) {
	case 0:
		x.pooledServer.KillAll()
		return "kill-all"
	case 1, 2, 3:
		x.killOne(r)
		return "kill"
	}
	kind := permanentFaults[r.IntN(len(permanentFaults))]
	x.pooledServer.SetFault(sandbox.Fault{
		Kind: kind, Connections: 1 + r.IntN(2), Bytes: r.IntN(9000), Delay: time.Duration(r.IntN(5000)) * time.Microsecond,
		Detectable: true,
	})
	x.killOne(r) // forces a new connection, which gets the fault
	if kind == sandbox.StallResponse || kind == sandbox.DropAttention {
		// A stalled client would wait indefinitely.
		select {
		case <-done:
		case <-time.After(200 * time.Millisecond):
		}
		x.pooledServer.ClearFaults()
		x.pooledServer.KillAll()
	}
	return kind.String()
}

// killOne kills a random session ID in the range of the pool. IDs start at 51.
func (x *trial) killOne(r *rand.Rand) { x.pooledServer.KillSession(51 + r.IntN(x.backends)) }
