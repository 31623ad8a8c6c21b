package node

import (
	"os"
	"time"
)

// During shutdown_patience, at most disconnectBatch clients are disconnected per disconnectInterval, so that their
// new logins do not overload the other nodes.
const (
	disconnectBatch    = 50
	disconnectInterval = 250 * time.Millisecond
)

// ShutDown is like Drain, but first waits for up to shutdown_patience. That can last for hours, so it reloads the
// configuration for each value from reloads.
func (n *Node) ShutDown(reloads <-chan os.Signal) (interrupted int) {
	return n.shutDown(reloads, time.Sleep)
}

func (n *Node) shutDown(reloads <-chan os.Signal, sleep func(time.Duration)) (interrupted int) {
	n.announceDrain(sleep)
	n.drainPatiently(n.hasClients, reloads)
	return n.finishDrain()
}

// drainPatiently closes the client port, and for up to shutdown_patience disconnects only clients whose drivers
// support session recovery. It returns early when busy returns false and no slot is lent. A reload can change the
// time that remains.
func (n *Node) drainPatiently(busy func() bool, reloads <-chan os.Signal) {
	cfg := n.config()
	if cfg.ShutdownPatience == 0 {
		return
	}
	n.log.Info("releasing clients with session recovery; serving the others until shutdown_patience ends", "patience", cfg.ShutdownPatience, "clients", n.sessions.Connections())
	n.life.Drain()
	n.port.close()
	n.fleet.RecallLoans()
	for start := time.Now(); (busy() || n.fleet.HasLentSlots()) && time.Since(start) < cfg.ShutdownPatience; cfg = n.config() {
		n.sessions.DrainRecoverable(disconnectBatch, start.Add(cfg.ShutdownPatience+cfg.ShutdownTimeout))
		time.Sleep(disconnectInterval)
		select {
		case <-reloads:
			_ = n.Reload() // Reload logs its errors
		default:
		}
	}
}
