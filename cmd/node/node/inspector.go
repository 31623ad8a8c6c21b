package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/bucket/catalogconn"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// newInspector returns the inspector that implements inspect_transactions for a bucket. It lasts across reloads.
func (p *pool) newInspector(log *slog.Logger) *inspect.Inspector {
	return inspect.New(inspect.Options{
		Connect: func(ctx context.Context) (storedcode.Conn, error) {
			conn, err := p.code.ConnectAsBucket(ctx)
			if errors.Is(err, storedcode.ErrNoBucketLogin) {
				return nil, inspect.ErrNoLogin
			}
			return conn, err
		},
		ConnectNow: p.connectForBlockers,
		Pool:       func() int { return int(p.metrics.Governor.Gauges.Slots.Load()) },
		Sharers:    p.sharers,
		OnQuery:    func(roundtrip.Kind) { p.metrics.Session.RoundTrips.Count(roundtrip.Inspect, false) },
		OnStatus:   func(s inspect.Status) { logInspection(log, s) },
	})
}

// connectForBlockers leases the inspection connection, unless the node has lent its slot.
func (p *pool) connectForBlockers(ctx context.Context) (inspect.ServerConn, error) {
	conn, err := p.code.ConnectAsBucket(catalogconn.WithoutWaiting(ctx))
	if errors.Is(err, bucket.ErrNotNow) {
		return nil, fmt.Errorf("%w: its inspection connection is not available", inspect.ErrNotAsked)
	}
	if err != nil {
		return nil, err
	}
	return conn.(inspect.ServerConn), nil // all connections of package catalogconn are
}

// sharers returns how many senders divide the server's time for routine queries. Each node checks stored code, and may
// inspect transactions.
func (p *pool) sharers() int {
	nodes := max(p.checks.node.fleet.Members(), 1)
	if p.inspector.Enabled() {
		return 2 * nodes
	}
	return nodes
}

func logInspection(log *slog.Logger, s inspect.Status) {
	level := slog.LevelWarn
	if s.Reason == inspect.OneSlot { // normal in a fleet, until the node gets a second slot
		level = slog.LevelInfo
	}
	switch s.Mode {
	case inspect.Active:
		log.Info("transaction inspection is active")
	case inspect.Inactive:
		log.Log(context.Background(), level, "transaction inspection is inactive", "reason", string(s.Reason), "detail", s.Detail)
	case inspect.Off:
	}
}

// configureInspector applies inspect_transactions. The inspector is enabled even if the bucket has no login, so
// that its status reports the missing login.
func (p *pool) configureInspector(c *configs.Config, b configs.EffectiveBucket, login string) {
	p.inspector.SetLogin(inspect.Login{Name: login, Missing: !b.HasLogin()})
	p.blockers.SetTimeout(b.IdleBlockerTimeout)
	p.inspector.SetEnabled(c.Inspects(b) || b.InspectTransactions && !b.HasLogin())
}

// close ends the bucket's background work.
func (p *pool) close() {
	p.inspector.Close()
	p.lockQueue.Close()
	p.code.Close()
}
