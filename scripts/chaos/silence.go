package main

import "time"

// pauseGrace is how long a resumed process may keep its sockets open, because it must first notice
// that its slots have expired.
const pauseGrace = time.Second

// toleratedSpans returns the periods in which a server may exceed its connection limit without
// failing the run.
//
// The fleet declares a node dead, and reuses its slots, after deadAfter without a heartbeat. The
// limit is not guaranteed if servers still have connections of that node. This happens in three
// ways:
//   - A suspended node keeps its sockets open until it resumes. Even a short suspension is enough
//     if the node's heartbeats were already being lost.
//   - If a node's packets are dropped, servers keep its connections for keepAlive. That is too long
//     only if the node was cut off from the fleet earlier.
//   - A frozen node's clock stops too. After the node resumes, it may open new connections until it
//     is told that its slots have expired.
func toleratedSpans(list []Mark, witnesses int, deadAfter, keepAlive time.Duration) []span {
	// tooLong reports whether the fleet may have declared m's node dead by the time "until". It
	// searches backward from the time "silent" for the last heartbeat that could have arrived.
	tooLong := func(m Mark, silent, until time.Time) bool {
		// Accept a silence of only 80% of deadAfter. The last heartbeat may be up to one heartbeat
		// interval older than the stop. Also, the other nodes' clocks keep running while this machine is
		// busy.
		const step, percent = 50 * time.Millisecond, 80
		last := silent
		for last.After(until.Add(-deadAfter)) && !heartbeatsReachable(list, m.Step.Node, witnesses, deadAfter, last) {
			last = last.Add(-step)
		}
		return until.Sub(last) > deadAfter*percent/100
	}
	var spans []span
	for _, m := range list {
		if !m.Step.Fault.suspendsNode() && m.Step.Fault != CutServer || m.To.IsZero() {
			continue
		}
		until := m.To // until then, servers may have connections that the node cannot account for
		if end := m.From.Add(keepAlive); end.Before(until) && (m.Step.Fault == Freeze || m.Step.Fault == CutServer) {
			until = end
		}
		silent := m.From
		if m.Step.Fault == CutServer {
			silent = until // the node is running, and its heartbeats may arrive
		}
		if tooLong(m, silent, until) {
			spans = append(spans, span{m.From, until.Add(pauseGrace)})
		}
		if m.Step.Fault == Freeze && tooLong(m, m.From, m.To) {
			spans = append(spans, span{m.To, m.To.Add(pauseGrace)})
		}
	}
	return spans
}

// borrowedByStoppedNodes counts the borrowed slots of a bucket that suspended nodes hold at time t.
// A loan can expire while the borrower is suspended, so the limit may be exceeded by this many
// connections. A node counts until pauseGrace after it resumes.
func borrowedByStoppedNodes(list []Mark, bucket int, t time.Time) int {
	sum := 0
	for _, m := range list {
		if m.Step.Fault.suspendsNode() && bucket < len(m.Borrowed) && (span{m.From, m.To.Add(pauseGrace)}).contains(t) {
			sum += m.Borrowed[bucket]
		}
	}
	return sum
}

// redisSettleTime is how long Redis remains unusable after it returns.
const redisSettleTime = 2 * time.Second

// heartbeatsReachable reports whether a heartbeat that the node sent at time t could reach Redis or
// a majority of the witnesses. The witnesses are the nodes with the lowest numbers. A node that is
// suspended exactly at t still counts as running.
func heartbeatsReachable(list []Mark, node, witnesses int, hold time.Duration, t time.Time) bool {
	redis := true
	away := map[int]bool{} // witnesses that the node cannot reach
	for _, m := range list {
		if m.From.After(t) {
			continue
		}
		since := func(after time.Duration) bool { return m.To.IsZero() || !t.After(m.To.Add(after)) }
		own := m.Step.Node == node
		switch m.Step.Fault {
		case RedisKill, RedisBack, RedisOld, RedisPause, RedisHang, RedisAway, RedisFlush, RedisOver, RedisCrash:
			redis = redis && !since(redisSettleTime)
		case SlowRedis:
			// A heartbeat may arrive too late, and those in flight when the link is restored may be lost.
			redis = redis && !(own && since(redisSettleTime))
		case CutRedis:
			redis = redis && !(own && since(0))
		case Kill, KillGuard, Leave:
			// A restarted witness has no state. Without Redis, it does not count until it has caught up.
			if since(hold) {
				away[m.Step.Node] = true
			}
		case Pause, LongPause, Freeze:
			switch {
			case own && m.From.Before(t) && since(0):
				return false
			case !own && since(0):
				away[m.Step.Node] = true
			}
		case CutGossip, CutBoth, Slow:
			if !since(0) {
				continue
			}
			away[m.Step.Node] = true
			if own {
				redis = redis && m.Step.Fault == CutGossip
				for w := 1; w <= witnesses; w++ {
					away[w] = w != node
				}
			}
		}
	}
	hear := 0
	for w := 1; w <= witnesses; w++ {
		if w == node || !away[w] {
			hear++
		}
	}
	return redis || witnesses > 0 && hear >= witnesses/2+1
}
