package main

import (
	"cmp"
	"context"
	"fmt"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/load"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/scripts/stats"
)

// scaleOut: two nodes become four under load, and two again.
func scaleOut() scenario {
	return scenario{
		name: "scale-out", title: "two nodes become four under load, then two leave in order",
		defect: "the two new nodes are not started",
		fleet:  fleet{nodes: 2, spare: 2, buckets: 1, limit: 40},
		run:    runScaleOut,
		judge:  judgeScaleOut,
	}
}

const fourNodesPhase = "four"

// connectionTime is how long clients keep a connection, so that a balancer can
// move them.
const connectionTime = 2 * time.Second

func runScaleOut(ctx context.Context, t *trial) error {
	const transactionTime = 200 * time.Millisecond
	c := saturatingLoad(120, transactionTime)
	c.ConnectionTime = connectionTime
	l, err := t.start(ctx, clientsName, c)
	if err != nil {
		return err
	}
	err = t.phase(ctx, beforePhase, 3*time.Second, 5*time.Second)
	joining := t.cluster.Nodes[2:]
	if t.broken {
		joining = nil
	}
	for _, n := range joining {
		t.mark("%s joins", n.Name)
		err = cmp.Or(err, n.Start())
	}
	for _, n := range joining {
		err = cmp.Or(err, n.Ready(ctx))
	}
	err = cmp.Or(err, t.phase(ctx, fourNodesPhase, 6*time.Second, t.length(6*time.Second, time.Minute)))
	for _, n := range joining {
		err = cmp.Or(err, t.removeNode(ctx, n))
	}
	err = cmp.Or(err, t.phase(ctx, afterPhase, 3*time.Second, t.length(5*time.Second, time.Minute)))
	return cmp.Or(err, l.end())
}

// removeNode removes a node as an operator does: it drains the node in the load balancer, and terminates
// it when its clients have disconnected.
func (t *trial) removeNode(ctx context.Context, n *rig.Node) error {
	t.mark("%s drains", n.Name)
	if err := t.cluster.Balance.Drain(n); err != nil {
		return err
	}
	gone := func() bool {
		m, err := t.cluster.Probe.Metrics(ctx, n)
		return err == nil && m["proxy_clients_connected"] == 0
	}
	const within = 4 * connectionTime
	if !rig.Eventually(ctx, within, gone) {
		return fmt.Errorf("%s: clients of it do not leave", n.Name)
	}
	t.mark("%s ends", n.Name)
	return n.End(syscall.SIGTERM, false)
}

func judgeScaleOut(r Record) []Check {
	l := r.load(clientsName)
	connects := l.Result.Kind(load.Connect)
	checks := append(r.commonChecks(), r.reachedLimit(), allClientsServed(l), noErrors(l),
		Check{"connections made, and failed", fmt.Sprintf("%d, %d", connects.Count, connects.Errors), "many, 0", connects.Count > int64(2*r.Clients) && connects.Errors == 0})
	for _, step := range []struct {
		phase string
		nodes int
	}{{beforePhase, 2}, {fourNodesPhase, 4}, {afterPhase, 2}} {
		p := r.phase(step.phase)
		lasting, least := r.shares(p)
		fair := float64(r.Limit) / float64(step.nodes)
		checks = append(checks,
			Check{fmt.Sprintf("nodes that serve (%s)", step.phase), fmt.Sprint(lasting), fmt.Sprint(step.nodes), lasting == step.nodes},
			atLeast(fmt.Sprintf("smallest share of a node, of a fair one (%s)", step.phase), least/fair, 0.6, "%.2f"))
	}
	before := l.rate(r.phase(beforePhase))
	return append(checks, atLeast("operations a second with four nodes, of those with two", ratio(l.rate(r.phase(fourNodesPhase)), before), 0.75, "%.2f"))
}

// shares shows how the first bucket's connections were spread over the nodes during a phase. It
// takes each node's median number of open connections, and ignores nodes whose median is 0. It
// returns the number of remaining nodes and their lowest median.
func (r Record) shares(p Phase) (nodes int, least float64) {
	open := map[int][]float64{}
	for _, s := range r.Nodes {
		if p.contains(s.At) && len(s.Open) > 0 {
			open[s.Node] = append(open[s.Node], s.Open[0])
		}
	}
	for _, list := range open {
		m := stats.Median(list)
		if m == 0 {
			continue
		}
		if nodes++; nodes == 1 || m < least {
			least = m
		}
	}
	return nodes, least
}
