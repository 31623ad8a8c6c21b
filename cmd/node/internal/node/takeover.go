package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/handover"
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

// TakeOver returns a node that serves in place of the process that started this one. configure
// loads the configuration. Any error is also reported to that process, which then keeps serving.
func TakeOver(ctx context.Context, old *handover.Predecessor, configure func() (*configs.Config, Options, error)) (*Node, error) {
	var o upgradeOffer
	done, err := old.Await(ctx, stepPrepare, &o)
	if err != nil {
		return nil, err
	}
	earlier, err := attachEarlier(ctx, old, &o)
	var n *Node
	if err == nil {
		n, err = newNextNode(old, o, configure)
	}
	if err != nil {
		done(err)
		closePrevious(earlier)
		return nil, err
	}
	// Call attachPrevious only after the errors above. n.Close closes the attached links, and one of them must report
	// such an error to the old process.
	for _, p := range earlier {
		n.attachPrevious(p)
		n.upgrade.takeoverWG.Go(func() { n.awaitPreviousEnd(p) })
	}
	direct := &previousProcess{
		Connection: &old.Connection, sibling: fleet.Sibling{Process: o.Fleet.Process, StateFile: o.Fleet.StateFile},
		processInfo: o.processInfo(len(old.Earlier)), keepsClients: o.Layout.KeepsClients,
	}
	n.attachPrevious(direct)
	if err = n.open(); err == nil {
		err = n.awaitAdmission(ctx, old.Link)
	}
	var state runtimeState
	done(err)
	if err == nil {
		done, err = old.Await(ctx, stepActivate, &state)
	}
	if err == nil {
		if err = n.restore(state); err == nil {
			if !o.Layout.Attaches { // the old version does not detect crashes, so any crash files may be stale
				n.crashes.Forget()
			}
			n.activate()
		}
		done(err)
	}
	if err != nil {
		n.Close()
		return nil, err
	}
	n.upgrade.takeoverWG.Go(func() {
		n.takePeerPorts(old)
		n.awaitPreviousEnd(direct)
	})
	for _, p := range n.upgrade.previous {
		n.upgrade.takeoverWG.Go(func() { n.receiveClients(p.Clients) })
	}
	return n, nil
}

func (o upgradeOffer) processInfo(i int) processInfo {
	if i < len(o.Programs) {
		return o.Programs[i]
	}
	return processInfo{}
}

// attachEarlier connects this process to the previous processes of earlier upgrades, and sets their links in
// o. It leaves out a process only if the old one confirms that its slots are released. The caller must close
// the result, even after an error.
func attachEarlier(ctx context.Context, old *handover.Predecessor, o *upgradeOffer) (earlier []*previousProcess, _ error) {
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
		p := &previousProcess{Connection: c, sibling: o.Fleet.Earlier[i], processInfo: o.processInfo(i), keepsClients: true}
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

func newNextNode(old *handover.Predecessor, o upgradeOffer, configure func() (*configs.Config, Options, error)) (*Node, error) {
	cfg, options, err := configure()
	if err != nil {
		return nil, err
	}
	if err := o.Layout.Conflict(LayoutOf(cfg)); err != nil {
		return nil, fmt.Errorf("the configuration changed during the upgrade: %w", err)
	}
	options.predecessor, options.lastID = &fleet.Predecessor{Offer: o.Fleet, Link: old.Link}, o.LastID+idGap
	n, err := New(cfg, options)
	if err != nil {
		return nil, err
	}
	if err := n.restore(o.State); err != nil { // a paused bucket must not open min_idle connections
		n.Close()
		return nil, err
	}
	return n, nil
}

// awaitAdmission waits until the node could serve a client without waiting for its fleet. It gives up
// when the old process ends, because nobody then serves the ports until the node is restarted.
func (n *Node) awaitAdmission(ctx context.Context, old *handover.Link) error {
	ctx, cancel := context.WithTimeout(ctx, admissionTimeout)
	defer cancel()
	defer old.AfterEnd(cancel)()
	err := n.awaitFleetAndPauses(ctx)
	if old.Ended() {
		return handover.ErrClosed
	}
	return err
}

func (n *Node) awaitFleetAndPauses(ctx context.Context) error {
	if !n.fleet.AwaitAdmission(ctx) {
		return errors.New(whyNotInFleet(n.fleet.View(), n.ledgerRecoveryTime))
	}
	for why := n.pauses.NotReadyReason(); why != ""; why = n.pauses.NotReadyReason() {
		select {
		case <-ctx.Done():
			return errors.New(why)
		case <-time.After(drainPoll):
		}
	}
	return nil
}

// takePeerPorts opens the ports for other nodes, once the old process has released them or has died.
func (n *Node) takePeerPorts(old *handover.Predecessor) {
	var seeds []string
	done, err := old.Await(n.runCtx, stepPeers, &seeds)
	if n.runCtx.Err() != nil {
		return
	}
	_ = old.Main.Serving(os.Getpid()) // fails only if the main process has exited, and then this process exits too
	n.fleet.TakePeers(n.runCtx, n.config().Gossip, seeds)
	if err == nil {
		done(nil)
	}
}

// runtimeState holds the changes that operators have made on the console.
type runtimeState struct {
	Paused   []string        `json:"paused,omitempty"` // bucket ids in lower case
	Disabled []string        `json:"disabled,omitempty"`
	Pauses   json.RawMessage `json:"pauses"` // pauses of clients, as opposed to buckets
	Moves    []byte          `json:"moves,omitempty"`
}

func (n *Node) runtimeState() runtimeState {
	var s runtimeState
	s.Pauses, s.Moves = n.pauses.Export()
	for _, b := range n.bucketList() {
		if b.metrics.Governor.Gauges.Paused.Load() == 1 {
			s.Paused = append(s.Paused, strings.ToLower(b.ID))
		}
		if b.Disabled.Load() {
			s.Disabled = append(s.Disabled, strings.ToLower(b.ID))
		}
	}
	return s
}

func (n *Node) restore(s runtimeState) error {
	for _, b := range n.bucketList() {
		id := strings.ToLower(b.ID)
		var order bucket.Msg = bucket.Resume{}
		if slices.Contains(s.Paused, id) {
			order = bucket.Pause{}
		}
		if err := b.Governor.Tell(order); err != nil {
			return fmt.Errorf("bucket %s: %w", b.ID, err)
		}
		b.Disabled.Store(slices.Contains(s.Disabled, id))
	}
	return n.pauses.Import(s.Pauses, s.Moves)
}
