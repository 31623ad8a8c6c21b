// Package lifecycle names the phases of one of a node's processes, from its start to its drain.
package lifecycle

import (
	"slices"
	"sync/atomic"
)

// Phase is a part of the life of a process.
//
//	Starting ─> Serving ─> Stopping ─> Draining
//	              ↕
//	          HandingOver ─> Previous ─> Retiring
type Phase int32

// The phases.
const (
	Starting    Phase = iota // the process accepts no clients yet
	Serving                  // it has the node's ports
	Stopping                 // it reports that it is not ready, but still accepts clients
	Draining                 // it has closed the client port
	HandingOver              // a new process is beginning to accept clients, and may still fail
	Previous                 // it has been replaced, and goes on serving its clients
	Retiring                 // it has been replaced, and drains its clients
)

var transitions = [...][]Phase{
	Starting:    {Serving, Stopping, Draining},
	Serving:     {Stopping, Draining, HandingOver},
	Stopping:    {Draining},
	Draining:    nil,
	HandingOver: {Serving, Previous, Retiring},
	Previous:    {Retiring},
	Retiring:    nil,
}

// Replaced reports whether a newer process has taken over the state that console commands set, such as pauses. This
// process must then not change that state.
func (p Phase) Replaced() bool { return p == HandingOver || p.Retired() }

// Retired reports whether the process has permanently given up the node's ports.
func (p Phase) Retired() bool { return p == Previous || p == Retiring }

// Ending reports whether the process has begun to shut down.
func (p Phase) Ending() bool { return p == Stopping || p.Drains() }

// Drains reports whether the process has closed the client port, and disconnects its clients.
func (p Phase) Drains() bool { return p == Draining || p == Retiring }

// Leaving reports whether the process is shutting down or has been replaced, and so should get no new clients.
func (p Phase) Leaving() bool { return p.Ending() || p == Previous }

// Process holds the phase of a process. The zero value is Starting, and so is nil.
type Process struct{ phase atomic.Int32 }

// Phase returns the current phase.
func (p *Process) Phase() Phase {
	if p == nil {
		return Starting
	}
	return Phase(p.phase.Load())
}

// Enter begins a phase. It does nothing if that phase cannot follow the current one.
func (p *Process) Enter(next Phase) {
	for {
		now := p.Phase()
		if !slices.Contains(transitions[now], next) || p.phase.CompareAndSwap(int32(now), int32(next)) {
			return
		}
	}
}

// Drain enters Retiring if the process has been replaced, and otherwise Draining.
func (p *Process) Drain() {
	p.Enter(Retiring)
	p.Enter(Draining)
}
