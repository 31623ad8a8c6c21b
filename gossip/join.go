package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	defaultPort        = 7946
	maxConcurrentJoins = 4 // addresses tried concurrently
	joinPerRound       = 8 // addresses tried per round
	firstRetry         = 500 * time.Millisecond
	// maxRetryWhenAlone is the longest interval between rounds while no other member is alive.
	maxRetryWhenAlone = 10 * time.Second
	lookupTimeout     = 5 * time.Second
	minJoinInterval   = 30 * time.Second // between join rounds, once the pauses have grown
	maxJoinInterval   = time.Minute
)

// keepJoined periodically contacts missing seed members and failed members. After a
// partition, memberlist forgets the other side and would never contact it again. The pauses
// grow, because a node that is gone for good would otherwise cause constant DNS queries and dials.
func (g *Gossip) keepJoined() {
	pause := firstRetry
	failing := map[string]bool{}
	for {
		g.joinMissing(failing)
		wait := min(pause, minJoinInterval+rand.N(maxJoinInterval-minJoinInterval))
		if g.CountAlive() == 1 && len(g.cfg.Join) > 0 {
			wait = min(wait, maxRetryWhenAlone)
		}
		pause = min(2*pause, maxJoinInterval)
		if !await(g.ctx, time.After(wait)) {
			return
		}
	}
}

// Join contacts members once, in the background. Unlike with Config.Join, a failure is
// neither retried nor reported. It must not be called after Close.
func (g *Gossip) Join(addrs ...string) {
	for _, a := range addrs {
		g.wg.Go(func() { _, _ = g.list.Join([]string{a}) })
	}
}

// joinMissing tries to join up to joinPerRound seeds that are not live members, and one random
// failed member. It reports each failed seed as a problem, and adds the seed to the "failing" map.
// A later round uses that map to clear the JoinFailed problems that no longer apply.
func (g *Gossip) joinMissing(failing map[string]bool) {
	wanted, failed := g.resolve()
	live := g.members.liveAddrs()
	missing := slices.DeleteFunc(slices.Clone(wanted), func(a string) bool { return live[a] })
	rand.Shuffle(len(missing), func(i, j int) { missing[i], missing[j] = missing[j], missing[i] })
	missing = missing[:min(len(missing), joinPerRound)]
	if lost := g.members.lostAddrs(); len(lost) > 0 {
		if a := lost[rand.N(len(lost))]; !live[a] && !slices.Contains(missing, a) {
			// An error is not reported, because this member is already known to have failed.
			g.Join(a)
		}
	}
	var (
		mu   sync.Mutex
		wg   sync.WaitGroup
		room = make(chan struct{}, maxConcurrentJoins)
	)
	for _, a := range missing {
		room <- struct{}{}
		wg.Go(func() {
			defer func() { <-room }()
			if g.ctx.Err() != nil {
				return
			}
			if _, err := g.list.Join([]string{a}); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failed[a] = err
			}
		})
	}
	wg.Wait()
	if g.ctx.Err() != nil {
		return
	}
	live = g.members.liveAddrs()
	for a := range failing {
		if failed[a] == nil && (live[a] || slices.Contains(missing, a) || !slices.Contains(wanted, a)) {
			g.problems.clear(JoinFailed, a)
			delete(failing, a)
		}
	}
	for a, err := range failed {
		failing[a] = true
		kind, text := joinProblem(a, err)
		g.noteProblem(kind, a, text)
		if kind != JoinFailed {
			g.problems.clear(JoinFailed, a)
		}
	}
}

// joinProblem classifies a join error by its text, because memberlist has no typed
// errors.
func joinProblem(addr string, err error) (Kind, string) {
	if kind, text, ok := classifyLine(err.Error()); ok {
		return kind, addr + " " + text
	}
	text := sanitize(lastCause(err))
	if errors.Is(err, io.EOF) || strings.Contains(text, "EOF") {
		text = "the connection was closed without a response; check that gossip.cluster_name and gossip.secret_key match"
	}
	return JoinFailed, fmt.Sprintf("cannot join %s: %s", addr, text)
}

// lastCause extracts the last entry from memberlist's multi-error text.
func lastCause(err error) string {
	lines := strings.Split(strings.TrimSpace(err.Error()), "\n")
	return strings.TrimSpace(strings.TrimLeft(lines[len(lines)-1], "\t* "))
}

// resolve expands Config.Join into sorted, distinct addresses.
func (g *Gossip) resolve() (addrs []string, failed map[string]error) {
	failed = map[string]error{}
	for _, entry := range g.cfg.Join {
		host, port, err := g.splitJoin(entry)
		if err != nil {
			failed[sanitize(entry)] = err
			continue
		}
		if ip, err := netip.ParseAddr(host); err == nil {
			addrs = append(addrs, net.JoinHostPort(ip.Unmap().String(), port))
			continue
		}
		ctx, cancel := context.WithTimeout(g.ctx, lookupTimeout)
		ips, err := g.cfg.Lookup(ctx, host)
		cancel()
		if err != nil {
			failed[sanitize(entry)] = err
			continue
		}
		for _, ip := range ips {
			addrs = append(addrs, net.JoinHostPort(ip.Unmap().String(), port))
		}
	}
	slices.Sort(addrs)
	return slices.Compact(addrs), failed
}

func (g *Gossip) splitJoin(entry string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(entry)
	if err != nil {
		host = strings.Trim(entry, "[]")
		port = strconv.Itoa(cmp.Or(g.cfg.BindPort, defaultPort))
		err = nil
	}
	if n, e := strconv.Atoi(port); e != nil || n < 1 || n > 65535 || host == "" {
		err = fmt.Errorf("%w: %.60q is not host or host:port", errConfig, entry)
	}
	return host, port, err
}
