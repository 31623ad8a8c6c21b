package node

import (
	"log/slog"

	"sluice.internal/sluice.git/cmd/node/internal/platform/memlimit"
	"sluice.internal/sluice.git/internal/admission"
)

// newAdmission starts the node's admission queue, which logs when a shortage begins and ends.
func newAdmission(log *slog.Logger, memory *memlimit.Monitor) (*admission.Queue, error) {
	return admission.New(admission.Options{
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
