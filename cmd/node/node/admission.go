package node

import (
	"runtime"

	"sluice.internal/sluice.git/actors/admission"
)

// newAdmission starts the node's admission queue, which logs when a shortage begins and ends.
func newAdmission(o Options) (*admission.Queue, error) {
	log, memory := o.Log.Logger, o.Memory
	var pass func()
	if o.Network != nil {
		pass = runtime.Gosched // the default waits for a pipe, which would stop a virtual clock
	}
	return admission.New(admission.Options{
		Pass:        pass,
		MemoryLimit: memory.GoLimit(),
		MemoryInUse: memory.Reader(),
		Changed: func(r admission.Resource, short bool) {
			if short {
				log.Warn("node is overloaded", "short_of", r.String())
			} else {
				log.Info("node is no longer overloaded", "short_of", r.String())
			}
		},
	})
}

func (n *Node) shortOfCPU() bool { return n.sessions.Admission.Status().Short[admission.CPU] }
