package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/configs"
)

const (
	// admissionTimeout limits the wait for admission to the fleet. It is shorter than StartTimeout, so that
	// the old process receives the reason for a failure.
	admissionTimeout = StartTimeout - 10*time.Second
	// idGap separates the client ids of the two processes, so that KILL cannot hit the wrong client.
	// It exceeds the number of clients that the old process can accept while the new one starts.
	idGap actor.ID = 1_000_000
)

// Origin is what the node of a new process continues from.
type Origin struct {
	Predecessor *fleet.Predecessor
	LastID      actor.ID // client ids start above this value

	layout Layout // of the old process
}

// Check fails if a node with cfg cannot run beside the old process.
func (o Origin) Check(cfg *configs.Config) error {
	if err := o.layout.Conflict(LayoutOf(cfg)); err != nil {
		return fmt.Errorf("the configuration changed during the upgrade: %w", err)
	}
	return nil
}

// CreateFunc creates the node of a new process, with a configuration that has passed Origin.Check.
type CreateFunc func(Origin) (*Coordinator, Startup, error)

// TakeOver creates a node, and starts it in place of the process that started this one. Any error is also
// reported to that process, which then keeps serving. After an error, the node is closed.
func TakeOver(ctx context.Context, old *handover.Predecessor, create CreateFunc) error {
	var o offer
	done, err := old.Await(ctx, stepPrepare, &o)
	if err != nil {
		return err
	}
	if err := o.checkVersions(); err != nil {
		done(err)
		return err
	}
	earlier, err := attachEarlier(ctx, old, &o)
	var c *Coordinator
	var node Startup
	if err == nil {
		c, node, err = createNode(old, o, create)
	}
	if err != nil {
		done(err)
		closePrevious(earlier)
		return err
	}
	// Call attachPrevious only after the errors above. node.Close closes the attached links, and one of them must report
	// such an error to the old process.
	for _, p := range earlier {
		c.attachPrevious(p)
		c.takeoverWG.Go(func() { c.awaitPreviousEnd(p) })
	}
	direct := &previousProcess{
		Connection: &old.Connection, sibling: fleet.Sibling{Process: o.Fleet.Process, StateFile: o.Fleet.StateFile},
		processInfo: o.Programs[len(old.Earlier)],
	}
	c.attachPrevious(direct)
	if err = node.Open(); err == nil {
		// The older processes have been calling this one since the offer, but only now is its node complete.
		for _, p := range c.previous {
			p.Serve()
		}
		err = awaitAdmission(ctx, node, old.Link)
	}
	var state runtimeState
	done(err)
	if err == nil {
		done, err = old.Await(ctx, stepActivate, &state)
	}
	if err == nil {
		if err = c.restore(state); err == nil {
			node.Activate()
		}
		done(err)
	}
	if err != nil {
		node.Close()
		return err
	}
	c.takeoverWG.Go(func() {
		c.takePeerPorts(old)
		c.awaitPreviousEnd(direct)
	})
	for _, p := range c.previous {
		c.takeoverWG.Go(func() { c.receiveClients(p.Clients) })
	}
	return nil
}

// checkVersions fails unless this process can run beside the old one, and beside its previous processes.
func (o offer) checkVersions() error {
	if len(o.Programs) != len(o.Fleet.Earlier)+1 {
		return errors.New("the node is too old for this version; see the upgrade notes for the version to install first")
	}
	for _, p := range o.Programs {
		if err := fleet.CheckVersion(p.Version); err != nil {
			return fmt.Errorf("process %d %w", p.PID, err)
		}
	}
	return nil
}

// attachEarlier connects this process to the previous processes of earlier upgrades, and sets their links in
// o. It leaves out a process only if the old one confirms that its slots are released. The caller must close
// the result, even after an error.
func attachEarlier(ctx context.Context, old *handover.Predecessor, o *offer) (earlier []*previousProcess, _ error) {
	if len(old.Earlier) != len(o.Fleet.Earlier) || len(old.Earlier) >= fleet.MaxPrevious {
		return nil, errors.New("the node has too many previous processes for this version")
	}
	ctx, cancel := context.WithTimeoutCause(ctx, maxPreviousWait, errPreviousStillRunning)
	defer cancel()
	for i, socket := range old.Earlier {
		c, err := socket.Attach(string(o.Fleet.Successor))
		if err != nil {
			return earlier, fmt.Errorf("connect to the previous process: %w", err)
		}
		p := &previousProcess{Connection: c, sibling: o.Fleet.Earlier[i], processInfo: o.Programs[i]}
		if done, err := c.Await(ctx, stepAttached, nil); err == nil {
			done(nil)
			o.Fleet.Earlier[i].Link = c.Link
			earlier = append(earlier, p)
			continue
		}
		closePrevious([]*previousProcess{p})
		if err := old.Call(ctx, callAwaitSlots, nil, nil); err != nil {
			return earlier, err
		}
	}
	return earlier, nil
}

func createNode(old *handover.Predecessor, o offer, create CreateFunc) (*Coordinator, Startup, error) {
	c, node, err := create(Origin{Predecessor: &fleet.Predecessor{Offer: o.Fleet, Link: old.Link}, LastID: o.LastID + idGap, layout: o.Layout})
	if err != nil {
		return nil, nil, err
	}
	c.status.Routing.Inherit(o.Routing)
	if err := c.restore(o.State); err != nil { // a paused bucket must not open min_idle connections
		node.Close()
		return nil, nil, err
	}
	return c, node, nil
}

// awaitAdmission waits until the node could serve a client without waiting for its fleet. It gives up
// when the old process ends, because nobody then serves the ports until the node is restarted.
func awaitAdmission(ctx context.Context, node Startup, old *handover.Link) error {
	ctx, cancel := context.WithTimeout(ctx, admissionTimeout)
	defer cancel()
	defer old.AfterEnd(cancel)()
	err := node.AwaitReady(ctx)
	if old.Ended() {
		return handover.ErrClosed
	}
	return err
}

// takePeerPorts opens the ports for other nodes, once the old process has released them or has died.
func (c *Coordinator) takePeerPorts(old *handover.Predecessor) {
	var seeds []string
	done, err := old.Await(c.untilClosing, stepPeers, &seeds)
	if c.untilClosing.Err() != nil {
		return
	}
	_ = old.Main.Serving(os.Getpid()) // fails only if the main process has exited, and then this process exits too
	c.fleet.TakePeers(c.untilClosing, c.config().Gossip, seeds)
	if err == nil {
		done(nil)
	}
}
