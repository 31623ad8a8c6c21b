package redisledger

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"sluice.internal/sluice.git/limits"
)

// Finding is the result of one check of a Redis server.
type Finding struct {
	Tried string
	// Warning describes a risk that does not prevent the ledger from working.
	Warning string
	// Err is why the server cannot host a ledger.
	Err error
	// Replicas is the number of connected replicas. It is 0 in the findings that precede the check of replicas.
	Replicas int
}

// slowCall is how long nodes wait for a ledger's reply before they borrow slots from
// each other.
const slowCall = 300 * time.Millisecond

// Probe checks everything that the ledger needs from Redis, and stops at the first
// failure. It uses a temporary key with the ledger's prefix, so the same permissions
// apply and, in a cluster, the same node serves it. idle is how long a node may leave
// its connection unused.
func Probe(ctx context.Context, c Config, idle time.Duration) []Finding {
	return probe(ctx, c, idle, time.After)
}

// probe is Probe with a replacement for the timer of the idle time.
func probe(ctx context.Context, c Config, idle time.Duration, after func(time.Duration) <-chan time.Time) []Finding {
	p := prober{ctx: ctx, idleTime: idle, after: after}
	c.Key = strings.TrimSuffix(c.Key, "ledger") + fmt.Sprintf("check-%d", time.Now().UnixNano())
	var err error
	if p.l, err = Open(c); err != nil {
		return []Finding{{Tried: "settings", Err: err}}
	}
	defer func() { _ = p.l.Close() }()
	type step struct {
		what string
		try  func() (warning string, err error)
	}
	steps := []step{
		{"connect, log in and run a script", p.checkConnection},
		{"commands: " + strings.Join(requiredCommands, ", "), p.checkCommands},
		{"ledger scripts", p.checkScripts},
		{"response time", p.checkLatency},
		{"eviction policy", p.checkEviction},
		{"replicas", p.checkReplicas},
	}
	if !c.Cluster { // a cluster client also opens connections in the background
		steps = append(steps, step{fmt.Sprintf("an idle connection stays open for %s", idle), p.checkIdleConnection})
	}
	for _, step := range steps {
		warning, err := step.try()
		p.findings = append(p.findings, Finding{step.what, warning, err, p.replicas})
		if err != nil {
			break
		}
	}
	return p.findings
}

type prober struct {
	ctx      context.Context
	l        *Ledger
	idleTime time.Duration
	after    func(time.Duration) <-chan time.Time
	findings []Finding
	replicas int
}

// eval runs a script that is not part of the ledger.
func (p *prober) eval(script string) *redis.Cmd {
	return redis.NewScript(script).Run(p.ctx, p.l.client, []string{p.l.key})
}

func (p *prober) checkConnection() (string, error) { return "", p.eval("return 1").Err() }

// requiredCommands are the commands that scripts call.
var requiredCommands = []string{"HSET", "HGET", "HMGET", "HKEYS", "HDEL", "INFO"}

// checkCommands tries every needed command, so that one error lists all that are refused.
// The HDEL removes the key.
func (p *prober) checkCommands() (string, error) {
	refused, err := p.eval(`local refused = {}
for _, c in ipairs({{'HSET', KEYS[1], 'f', 'v'}, {'HGET', KEYS[1], 'f'}, {'HMGET', KEYS[1], 'f'}, {'HKEYS', KEYS[1]}, {'HDEL', KEYS[1], 'f'}, {'INFO', 'replication'}}) do
  local r = redis.pcall(unpack(c))
  if type(r) == 'table' and r.err then refused[#refused + 1] = c[1] .. ' (' .. r.err .. ')' end
end
return refused`).StringSlice()
	if err == nil && len(refused) > 0 {
		err = fmt.Errorf("refused: %s", strings.Join(refused, ", "))
	}
	return "", err
}

// checkScripts simulates a small fleet, so that each script runs once.
func (p *prober) checkScripts() (_ string, err error) {
	defer func() {
		clearing := p.eval("for _, f in ipairs(redis.call('HKEYS', KEYS[1])) do redis.call('HDEL', KEYS[1], f) end return 1").Err()
		err = errors.Join(err, clearing)
	}()
	const a, b = limits.Session("check-a#1/1"), limits.Session("check-b#1/1")
	r, err := p.l.Do(p.ctx, limits.Hello{})
	if err != nil {
		return "", err
	}
	r, err = p.l.Do(p.ctx, limits.Recover{Replid: r.Replid, Tag: "check", Members: []limits.Session{b}})
	if err != nil {
		return "", err
	}
	e, own := r.Epoch, limits.Counts{"check": 1}
	for _, op := range []limits.Op{
		limits.Reassert{Epoch: e, Session: a, Seq: 1, Owned: own, Declared: own, Memory: true, Members: []limits.Session{a}},
		limits.Close{Epoch: e, Missing: []limits.Session{b}},
		limits.Join{Epoch: e, Session: b, Declared: own},
		limits.Sync{Epoch: e, Session: a, Seq: 2, Items: []limits.Item{{Bucket: "check", Demand: 1}}},
		limits.Declare{Epoch: e, Session: a, No: 1, Declared: own},
		limits.List{},
		limits.Reap{Epoch: e, Session: b},
		limits.Leave{Session: a},
	} {
		r, err := p.l.Do(p.ctx, op)
		if err != nil {
			return "", err
		}
		if r.Status != limits.OK {
			return "", fmt.Errorf("%s returned %s", limits.OpName(op), r.Status)
		}
	}
	return "", nil
}

func (p *prober) checkLatency() (string, error) {
	const calls = 5
	var worst time.Duration
	for range calls {
		began := time.Now()
		if _, err := p.l.Do(p.ctx, limits.Hello{}); err != nil {
			return "", err
		}
		worst = max(worst, time.Since(began))
	}
	if worst >= slowCall {
		return fmt.Sprintf("the slowest of %d calls took %s: at %s or more, nodes borrow slots from each other instead of waiting for Redis", calls, worst.Round(time.Millisecond), slowCall), nil
	}
	return "", nil
}

func (p *prober) checkEviction() (string, error) {
	info, err := p.eval("return redis.call('INFO', 'memory')").Text()
	if policy := field(info, "maxmemory_policy"); strings.HasPrefix(policy, "allkeys-") {
		return fmt.Sprintf("maxmemory-policy is %s: Redis may evict the ledger when it is full; set noeviction", policy), err
	}
	return "", err
}

func (p *prober) checkReplicas() (string, error) {
	info, err := p.eval("return redis.call('INFO', 'replication')").Text()
	p.replicas, _ = strconv.Atoi(field(info, "connected_slaves"))
	required := 0
	if field(info, "min_slaves_good_slaves") != "" {
		// INFO shows only that there is a minimum, and managed services refuse CONFIG.
		const name = "min-replicas-to-write"
		required, _ = strconv.Atoi(p.l.client.ConfigGet(p.ctx, name).Val()[name])
		required = max(required, 1)
	}
	return replicaWarning(p.replicas, required), err
}

// replicaWarning describes what goes wrong in a failover of a master that has the given number of
// replicas, and requires some of them for a write.
func replicaWarning(replicas, required int) string {
	switch {
	case replicas == 0:
		return ""
	case required == 0:
		return fmt.Sprintf("Redis has %d replicas, and min-replicas-to-write is 0: after a failover the old master may continue to grant slots; set it to 1, with at least two replicas", replicas)
	case replicas <= required:
		return fmt.Sprintf("Redis has no more replicas (%d) than min-replicas-to-write requires: after a failover the new master refuses writes, which stops a fleet without limits.witnesses; add another replica", replicas)
	}
	return ""
}

// field returns the named field of INFO's output, or "" if the server omits it.
func field(info, name string) string {
	m := regexp.MustCompile(`(?m)^` + name + `:(.*?)\r?$`).FindStringSubmatch(info)
	if m == nil {
		return ""
	}
	return m[1]
}

// checkIdleConnection checks whether the client has to reconnect after being idle.
func (p *prober) checkIdleConnection() (string, error) {
	before := p.l.client.PoolStats().Misses
	select {
	case <-p.after(p.idleTime):
	case <-p.ctx.Done():
		return "", p.ctx.Err()
	}
	if _, err := p.l.Do(p.ctx, limits.Hello{}); err != nil {
		return "", err
	}
	if p.l.client.PoolStats().Misses > before {
		return "Redis or a proxy in front of it closes idle connections sooner, so each heartbeat must reconnect; raise its idle timeout", nil
	}
	return "", nil
}
