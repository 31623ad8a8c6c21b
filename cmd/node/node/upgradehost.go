package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/cmd/node/upgrade"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/netio/neterr"
	"sluice.internal/sluice.git/internal/platform/sockets"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/routing"
)

// TakeOver returns a node that serves in place of the process that started this one. configure
// loads the configuration. Any error is also reported to that process, which then keeps serving.
func TakeOver(ctx context.Context, old *handover.Predecessor, configure func() (*configs.Config, Options, error)) (*Node, error) {
	var n *Node
	err := upgrade.TakeOver(ctx, old, func(origin upgrade.Origin) (*upgrade.Coordinator, upgrade.Startup, error) {
		cfg, o, err := configure()
		if err != nil {
			return nil, nil, err
		}
		if err := origin.Check(cfg); err != nil {
			return nil, nil, err
		}
		o.origin = origin
		if n, err = New(cfg, o); err != nil {
			return nil, nil, err
		}
		return n.Upgrades, startup{n, o.OldVersion}, nil
	})
	if err != nil {
		return nil, err
	}
	return n, nil
}

// attachUpgrades creates the node's upgrade.Coordinator. next is Options.Next.
func attachUpgrades(n *Node, next func(context.Context, *Node, *upgrade.Attempt) error) {
	o := upgrade.Options{Host: upgradeHost{n}, Status: n.status, Metrics: n.metrics, Log: n.log.Logger}
	if next != nil {
		o.Next = func(ctx context.Context, a *upgrade.Attempt) error { return next(ctx, n, a) }
	}
	n.Upgrades = upgrade.New(n.runCtx, o)
}

// CopySockets returns duplicates of the node's listening sockets, which the caller must close.
func (n *Node) CopySockets() (*sockets.Sockets, error) {
	s, err := n.sockets.Copy()
	if err != nil {
		return nil, err
	}
	err = n.port.passOnSocket(s)
	for _, p := range n.http.ports {
		err = errors.Join(err, s.Leave(p.listener))
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// startup implements upgrade.Startup.
type startup struct {
	node       *Node
	oldVersion func(context.Context) OldVersion // may be nil
}

func (s startup) Open() error { return s.node.open() }
func (s startup) Activate()   { s.node.activate() }
func (s startup) Close()      { s.node.Close() }

func (s startup) AwaitReady(ctx context.Context) error {
	n := s.node
	if !n.fleet.AwaitAdmission(ctx) {
		return errors.New(whyNotInFleet(n.fleet.View(), n.ledgerRecoveryTime))
	}
	for why := n.pauses.NotReadyReason(); why != ""; why = n.pauses.NotReadyReason() {
		if !sleep.For(ctx, drainPoll) {
			return errors.New(why)
		}
	}
	if s.oldVersion != nil {
		if err := n.TryWorkingServers(ctx, s.oldVersion(ctx)); err != nil {
			return err
		}
	}
	n.habits.Fetch(ctx)
	n.history.Inherit(ctx, n.log.Logger)
	return nil
}

// upgradeHost implements upgrade.Host.
type upgradeHost struct{ node *Node }

func (h upgradeHost) CheckNewPorts(listen map[string]string) error {
	added := maps.Clone(listen)
	for _, own := range h.node.addrs {
		_, port, _ := net.SplitHostPort(own.String()) // always valid for TCP
		delete(added, port)
	}
	for port, host := range added {
		if probe, err := net.Listen("tcp", net.JoinHostPort(host, port)); err == nil {
			_ = probe.Close()
		} else if neterr.IsAddressInUse(err) {
			return listenError("the new version", "the configuration", err)
		}
	}
	return nil
}

func (h upgradeHost) ReleasePorts() (awaitRequests func()) {
	n := h.node
	n.port.close()
	n.http.stopAccepting()
	n.sockets.Close()
	n.aliases.Retire()
	return n.http.awaitRequests
}

func (h upgradeHost) Files() (limit, used int) {
	u := h.node.countFiles()
	return fileLimit(), u.clients + u.backends + reservedFiles
}

func (h upgradeHost) CheckFiles(ctx context.Context) ([]routing.Redirect, routing.History, error) {
	n := h.node
	n.routing.Lock()
	defer n.routing.Unlock()
	running := n.config()
	if n.read == nil {
		return nil, n.routing.History(), nil
	}
	var redirects []routing.Redirect
	history := n.routing.History()
	cfg, err := n.read()
	if err == nil {
		if err := n.tryChangeOfUpgrade(cfg.Running(running)); err != nil {
			return nil, history, err
		}
		redirects, history, err = n.routing.PlanUpgrade(ctx, cfg.Running(running))
	} else {
		cfg = running
	}
	switch _, unconfirmed := errors.AsType[routing.RedirectError](err); {
	case unconfirmed:
		return nil, history, fmt.Errorf("%w, and then run sluice upgrade --keep-clients", err)
	case err != nil && routing.GuardingKey(running, cfg) != "":
		return nil, history, fmt.Errorf("%s is set, and the running version cannot check the files; make this change after the upgrade: %w", routing.GuardingKey(running, cfg), err)
	}
	return redirects, history, nil // only the new version has to accept the files
}

func (h upgradeHost) ReloadReplaced(consent routing.Consent) (warnings []string, err error) {
	n := h.node
	r, redisErr, err := n.reloadProcess(consent)
	n.status.ReloadRefused.Store(false) // the flag warns that a restart may fail, but a restart would run the new version
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, b := range n.cfg.EffectiveBuckets() {
		if b.MinIdle > 0 {
			b.MinIdle = 0
			n.changeBucket(n.cfg, configs.BucketChange{Old: b, New: b})
		}
	}
	warnings = slices.DeleteFunc(r.Warnings, func(w string) bool { return !strings.Contains(w, oldConnectionsText) })
	if redisErr != nil {
		warnings = append(warnings, "in the previous process, "+redisErr.Error())
	}
	return warnings, err
}

func (h upgradeHost) FormerServers() resident.FormerServers {
	n := h.node
	n.mu.Lock()
	defer n.mu.Unlock()
	all := resident.FormerServers{}
	for id, b := range n.buckets {
		if !b.addressChangedAt.IsZero() && b.metrics.Governor.Gauges.Census.Load().Elsewhere(b.target.Address, time.Now()) > 0 {
			all[id] = b.addressChangedAt
		}
	}
	return all
}

func (h upgradeHost) DrainPatiently(busy func() bool) { h.node.drainPatiently(busy, nil) }

func (h upgradeHost) Drain(times lifecycle.DrainTimes, abort func() bool) (closedAtServers bool) {
	n := h.node
	n.aliases.Leave(n.runCtx)
	n.drain(times, func() bool { return n.sessions.Connections() > 0 }, abort)
	return n.closedAtServers
}
