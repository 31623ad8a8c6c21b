package node

import "sluice.internal/sluice.git/configs"

// applyLimits puts the node-wide limits of cfg into effect. mu must not be held, because a smaller
// code cache takes time to shrink.
func (n *Node) applyLimits(cfg *configs.Config) {
	codeBytes, marsBytes := cfg.MemoryBudgets(n.memory.GoLimit())
	n.maxClients.Store(int64(cfg.Proxy.MaxClientConnections))
	n.metrics.MaxClients.Store(int64(cfg.Proxy.MaxClientConnections))
	n.sessions.SetLimits(cfg.Proxy.LoginTimeout, cfg.Clients.MaxHandshakes, marsBytes)
	n.sessions.TableMemory.SetLimit(cfg.SavedTableBudget(n.memory.GoLimit()))
	n.code.SetLimit(codeBytes)
}

// applyPoolLimits reconfigures every bucket if pool.max_parallel_logins or pool.dead_server_timeout has changed,
// because configs.Compare does not report those as changes of a bucket. It also reconfigures a bucket whose
// inspection starts or ends, as after a change of routes. mu must be held.
func (n *Node) applyPoolLimits(old, now *configs.Config) {
	changed := old.Pool.MaxParallelLogins != now.Pool.MaxParallelLogins || old.Pool.DeadServerTimeout != now.Pool.DeadServerTimeout
	for _, b := range now.EffectiveBuckets() {
		if changed || old.Inspects(b) != now.Inspects(b) {
			n.changeBucket(now, configs.BucketChange{Old: b, New: b})
		}
	}
}
