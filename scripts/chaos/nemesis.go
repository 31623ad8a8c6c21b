package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// nemesis is the fault injector: it executes the steps of a schedule.
type nemesis struct {
	cluster     *rig.Cluster
	net         network
	load        *demand
	tenant      *tenant
	marks       *marks
	schedule    Schedule
	faultsStart time.Time // start of the fault phase
	log         func(format string, args ...any)
}

// run executes each step on time, and undoes it when it ends or the schedule does. A step waits for its late
// predecessors, so that a slow machine does not, for example, pause a node that it has not restarted yet.
func (n *nemesis) run(ctx context.Context) {
	var steps sync.WaitGroup
	ended := make([]chan struct{}, len(n.schedule.Steps))
	for i, s := range n.schedule.Steps {
		ended[i] = make(chan struct{})
		steps.Go(func() {
			defer close(ended[i])
			for j, earlier := range n.schedule.Steps[:i] {
				if n.schedule.precedes(earlier, s) {
					<-ended[j]
				}
			}
			n.step(ctx, s)
		})
	}
	rig.Sleep(ctx, time.Until(n.faultsStart.Add(n.schedule.Duration)))
	steps.Wait()
	n.load.hotNode.Store(0)
	n.marks.endAll(time.Now())
}

// precedes reports whether a is scheduled to end before b begins, on the same target.
func (s Schedule) precedes(a, b Step) bool {
	sameTarget := faults[a.Fault].target == faults[b.Fault].target && a.Node == b.Node && a.Bucket == b.Bucket
	return sameTarget && max(a.At, a.end(s.Duration)) < b.At
}

func (n *nemesis) step(ctx context.Context, s Step) {
	if !rig.Sleep(ctx, time.Until(n.faultsStart.Add(s.At))) {
		return
	}
	n.log("  %6.2fs %s", time.Since(n.faultsStart).Seconds(), s.describe())
	var borrowed []int
	if s.Fault.suspendsNode() {
		borrowed = n.borrowed(ctx, n.cluster.Nodes[s.Node-1])
	}
	mark := n.marks.begin(s, time.Now())
	n.marks.recordBorrowed(mark, borrowed)
	undo, err := n.do(ctx, s)
	if err != nil {
		n.log("  %6.2fs %s: %v", time.Since(n.faultsStart).Seconds(), s.describe(), err)
		n.marks.end(mark, time.Now(), err)
		return
	}
	end := s.end(n.schedule.Duration)
	if end <= s.At {
		n.marks.end(mark, time.Now(), nil)
		return
	}
	// Undo the step even if the run is canceled, because later stages need a healthy fleet.
	rig.Sleep(ctx, time.Until(n.faultsStart.Add(end)))
	err = undo()
	n.marks.end(mark, time.Now(), err)
	if err != nil {
		n.log("  %6.2fs end of %s: %v", time.Since(n.faultsStart).Seconds(), s.describe(), err)
	}
}

// borrowed asks a node how many slots of each bucket it has borrowed; nil if it
// does not respond.
func (n *nemesis) borrowed(ctx context.Context, node *rig.Node) []int {
	m, err := n.cluster.Probe.Metrics(ctx, node)
	if err != nil {
		return nil
	}
	var all []int
	for i := range n.cluster.Servers {
		all = append(all, int(m.Bucket(slotsBorrowed, rig.BucketName(i))))
	}
	return all
}

// do executes a step, and returns a function that undoes it.
func (n *nemesis) do(ctx context.Context, s Step) (undo func() error, err error) {
	nothing := func() error { return nil }
	switch faults[s.Fault].target {
	case targetLoad:
		n.load.hotNode.Store(int64(s.Node))
		return nothing, nil
	case targetTenant:
		return n.tenant.move(ctx)
	case targetRedis:
		return n.doRedis(ctx, s)
	case targetServer, targetServerLink:
		return n.doServer(s)
	case targetPathToServers:
		return n.net.cut(s)
	case targetRedisLink:
		n.cluster.Nodes[s.Node-1].SlowRedis(s.By)
		return func() error { n.cluster.Nodes[s.Node-1].SlowRedis(0); return nil }, nil
	}
	node := n.cluster.Nodes[s.Node-1]
	startAgain := func() error { return node.Start() }
	switch s.Fault {
	case Kill, KillGuard:
		return startAgain, node.End(syscall.SIGKILL, s.Fault == KillGuard)
	case Leave:
		return startAgain, node.End(syscall.SIGTERM, false)
	case Pause, LongPause:
		return func() error { return node.Signal(syscall.SIGCONT) }, node.Signal(syscall.SIGSTOP)
	case Freeze:
		restore, err := n.net.cut(s)
		if err != nil {
			return nil, err
		}
		if err := node.Freeze(); err != nil {
			return nil, errors.Join(err, restore())
		}
		return func() error { return errors.Join(restore(), node.Continue()) }, nil
	case Upgrade:
		return func() error { return nil }, node.UpgradeWith(ctx, "--keep-clients", "--watch", "0") // the next fault may kill the node
	case Join:
		return func() error { return node.End(syscall.SIGTERM, false) }, node.Start()
	case CutRedis, CutGossip, CutBoth, Slow:
		return n.net.cut(s)
	}
	return nil, fmt.Errorf("%w: %v", errSchedule, s)
}

func (n *nemesis) doRedis(ctx context.Context, s Step) (undo func() error, err error) {
	store := n.cluster.Store
	switch s.Fault {
	case RedisOver:
		return nil, store.FailOver(ctx)
	case RedisCrash:
		return store.Crash(ctx)
	}
	r, err := store.Master(ctx)
	if err != nil {
		return nil, err
	}
	start := func() error { return r.Start(context.WithoutCancel(ctx)) }
	switch s.Fault {
	case RedisKill:
		return func() error { return errors.Join(r.Empty(), start()) }, r.Kill()
	case RedisBack:
		if r.Persistence() != rig.PersistAOF {
			err = r.Save()
		}
		return start, errors.Join(err, r.Kill())
	case RedisOld:
		return func() error { return errors.Join(r.BringBackCopy(), start()) }, r.Kill()
	case RedisSave:
		return nil, r.KeepCopy()
	case RedisFlush:
		return nil, r.Command("FLUSHALL")
	case RedisPause:
		return r.Resume, r.Pause()
	case RedisHang:
		return func() error { return nil }, r.Hang(s.For)
	case RedisAway:
		return start, r.Kill()
	}
	return nil, fmt.Errorf("%w: %v", errSchedule, s)
}

func (n *nemesis) doServer(s Step) (undo func() error, err error) {
	if s.Fault.failsOver() {
		return failOver(n.cluster.Pairs[s.Bucket-1], s)
	}
	srv := n.cluster.PrimaryOf(s.Bucket - 1)
	switch s.Fault {
	case BackendKill:
		srv.KillSome(s.Count)
		return nil, nil
	case ServerAway:
		srv.GoAway()
		return func() error { srv.ComeBack(); return nil }, nil
	case SlowServer:
		srv.Slow(s.By)
		return func() error { srv.Slow(0); return nil }, nil
	}
	return nil, fmt.Errorf("%w: %v", errSchedule, s)
}

func failOver(p *rig.Pair, s Step) (undo func() error, err error) {
	old := p.Primary()
	switch s.Fault {
	case ServerOver:
		p.Suspend()
		return func() error { p.Promote(); return nil }, nil
	case DNSChange:
		p.MoveName()
		return nil, nil
	case ServerHang:
		wake, err := old.Hang()
		if err != nil {
			return nil, err
		}
		p.Promote()
		return func() error { wake(); return nil }, nil
	case ServerCrash:
		err = old.Crash()
	case ServerVanish:
		err = old.Vanish()
	}
	p.Promote()
	return func() error { return old.Restart(old.Addr().String()) }, err
}
