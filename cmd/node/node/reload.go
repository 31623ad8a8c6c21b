package node

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/auth/keytabs"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/startupkey"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/routing/directory"
	"sluice.internal/sluice.git/routing/rules"
)

// ErrNoFiles means that the node has no configuration files to reload.
var ErrNoFiles = errors.New("this node has no configuration files")

// Reload rereads the configuration and applies the reloadable settings. An unreadable or invalid
// configuration changes nothing, nor does one that fails tryChange. Reload returns once the directory has been reread
// and is in effect. If that read fails, Reload applies the rest and returns [directory.ErrStale]. If Redis
// rejects its new settings, Reload applies the rest and returns [fleet.ErrRedisRejected].
func (n *Node) Reload() error {
	_, untested, err := n.reloadAllProcesses(routing.Consent{})
	n.changedServers.Schedule(untested)
	return err
}

// ReloadAndDescribe is like Reload, but also returns what changed. fallbacks is the number of tenant names that may
// fall back to another server, and redirects has the tokens of the confirmed redirects. It waits a few seconds at most
// for the changed servers, and warns of those that do not respond or that have yet to accept a changed login.
func (n *Node) ReloadAndDescribe(fallbacks int, redirects ...string) (console.Reloaded, error) {
	r, untested, err := n.reloadAllProcesses(routing.Consent{Fallbacks: fallbacks, Redirect: routing.ConfirmTokens(redirects)})
	r.Warnings = append(r.Warnings, n.changedServers.Test(n.runCtx, untested)...)
	if untested != nil { // the configuration was applied
		r.Warnings = append(r.Warnings, n.testChangedLogins()...)
	}
	return r, err
}

// reloadAllProcesses reloads the node, and returns the buckets whose servers should be tested, or nil if it has
// applied nothing.
//
// The serving process passes a successful reload on to the previous processes. They do not reload on their own, so
// that they never apply files that the serving process has refused.
func (n *Node) reloadAllProcesses(consent routing.Consent) (_ console.Reloaded, untested map[string]bool, _ error) {
	if n.read == nil {
		return console.Reloaded{}, nil, ErrNoFiles
	}
	if !n.Upgrades.BeginReload() {
		return console.Reloaded{}, nil, nil
	}
	before := n.config()
	r, redisErr, err := n.reloadProcess(consent)
	if err != nil && !errors.Is(err, directory.ErrStale) {
		return r, nil, err
	}
	warnings, previousErr := n.Upgrades.ReloadPrevious(consent.Fallbacks)
	for _, w := range warnings {
		if !slices.Contains(r.Warnings, w) {
			r.Warnings = append(r.Warnings, w)
		}
	}
	n.convertAfterReload(&r)
	return r, n.serversToTest(before), errors.Join(err, redisErr, previousErr)
}

// serversToTest returns the ids of the buckets that have another address or other TLS settings than before, and of
// other changed buckets whose server is unreachable.
func (n *Node) serversToTest(before *configs.Config) map[string]bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	ids := map[string]bool{}
	for _, ch := range configs.Compare(before, n.cfg).Changed {
		if b := n.buckets[ch.New.ID]; b != nil && (ch.Address || ch.TLS || b.metrics.Governor.Gauges.Failure.Load() != nil) {
			ids[b.ID] = true
		}
	}
	return ids
}

// reloadProcess reloads this process. redisErr is separate from err, because it has no effect on clients and routes.
func (n *Node) reloadProcess(consent routing.Consent) (r console.Reloaded, redisErr, err error) {
	n.routing.Lock()
	defer n.routing.Unlock()
	if n.runCtx.Err() != nil { // nothing would stop a bucket that was added now; see awaitReload
		return r, nil, nil
	}
	old := n.routing.Table()
	p, err := prepareReload(n, consent)
	n.metrics.CountReload(errors.Join(err, p.redis.Rejection))
	n.status.ReloadRefused.Store(err != nil || p.redis.Rejection != nil)
	_, isRedirect := errors.AsType[routing.RedirectError](err)
	n.status.ReloadUnconfirmed.Store(isRedirect)
	if err != nil {
		n.routing.Refuse(err)
		n.log.Error("reload failed; keeping the current configuration", "err", err)
		return r, nil, err
	}
	cfg, accounts, rerouted, dir := p.cfg, p.accounts, p.plan.Rerouted, p.plan.Table.Directory
	certificate, names := n.tls.certificate.Load(), dir.ChangesSince(old.Directory)
	p.useTLS()
	n.routing.Apply(p.plan)
	replaced := accounts.Commit()
	previous := n.cfg
	r = n.apply(cfg, accounts)
	n.recordLoginTrials(p.logins)
	r.Warnings = append(routing.DescribeRedirects("redirect: ", p.plan.Redirects), r.Warnings...)
	changed, warnings := n.fleet.ApplyRedisReload(p.redis)
	r.Changed, r.Warnings = append(r.Changed, changed...), append(r.Warnings, warnings...)
	if p.redis.Rejection != nil {
		n.log.Error("Redis rejected the reloaded settings; keeping the previous ones", "err", p.redis.Rejection)
		redisErr = fmt.Errorf("%w: %w", fleet.ErrRedisRejected, p.redis.Rejection)
	}
	n.applyLimits(n.cfg)
	n.status.FindSharedLogins()
	r.Warnings = append(r.Warnings, warnOfOldConnections(previous, n.cfg, n.statusBuckets(), n.log.Logger)...)
	r.Warnings = append(r.Warnings, dir.WarningsSince(old.Directory)...)
	r.Warnings = append(r.Warnings, n.routing.Unsaved()...)
	for _, k := range replaced {
		r.Changed = append(r.Changed, fmt.Sprintf("keytab of %s replaced (key version %d)", k.Principal(), k.Version()))
	}
	if now := n.tls.certificate.Load(); now != nil && certificate != nil && !reflect.DeepEqual(now.Certificate, certificate.Certificate) {
		r.Changed = append(r.Changed, "TLS certificate replaced")
	}
	if names != (directory.Changes{}) {
		r.Changed = append(r.Changed, fmt.Sprintf("directory: %d added, %d moved, %d removed", names.Added, names.Moved, names.Removed))
	}
	if rerouted.Moved > 0 {
		r.Changed = append(r.Changed, fmt.Sprint("names that change servers: ", rerouted.Moved))
	}
	if dir != nil && dir.Err != nil {
		return r, redisErr, fmt.Errorf("%w: %w", directory.ErrStale, dir.Err)
	}
	return r, redisErr, nil
}

// pendingReload is a configuration that has been read and accepted, but not applied.
type pendingReload struct {
	cfg      *configs.Config
	useTLS   func()
	accounts *keytabs.Set
	redis    fleet.RedisReload
	plan     routing.Plan
	logins   []*loginTrial
}

// prepareReload reads and validates the configuration without applying it. The routing lock must be held.
func prepareReload(n *Node, consent routing.Consent) (p pendingReload, err error) {
	old := n.routing.Table()
	if p.cfg, err = n.read(); err != nil {
		return p, err
	}
	if err := rules.CheckReload(p.cfg, old.Router); err != nil {
		return p, err
	}
	if p.useTLS, err = n.tls.reload(n.config(), p.cfg, n.sessions.SetTLS); err != nil {
		return p, err
	}
	if p.accounts, err = keytabs.Load(p.cfg.Running(n.cfg), n.keytabs); err != nil {
		return p, err
	}
	if p.redis, err = n.fleet.PlanRedisReload(n.cfg, p.cfg); err != nil {
		return p, err
	}
	p.cfg = p.redis.Config
	p.cfg.Follow(n.cfg)
	if p.plan, err = n.routing.Plan(n.runCtx, p.cfg.Running(n.cfg), consent); err != nil {
		return p, err
	}
	p.logins, err = n.tryChange(p.cfg.Running(n.cfg), p.accounts, consent)
	return p, err
}

// tryReload returns why a reload would fail. It returns nil for a node without configuration files.
func tryReload(n *Node) error {
	if n.read == nil {
		return nil
	}
	n.routing.Lock()
	defer n.routing.Unlock()
	p, err := prepareReload(n, routing.Consent{})
	if err == nil && p.plan.Table.Directory != nil {
		err = p.plan.Table.Directory.Err
	}
	return errors.Join(err, p.redis.Rejection)
}

// apply puts a new configuration into use. Connections of buckets that did not change
// stay as they are.
func (n *Node) apply(cfg *configs.Config, accounts *keytabs.Set) console.Reloaded {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.keytabs = accounts
	if n.life.Phase().Retired() {
		n.cfg = n.renameBuckets(cfg)
	}
	changes := configs.Compare(n.cfg, cfg)
	cfg = n.routing.Table().Router.Config() // the configuration in effect, without the changes that need a restart
	r := console.Reloaded{Changed: describeChanges(n.cfg, cfg, changes), NeedsRestart: changes.Restart}
	for _, w := range append(changes.Renamed(), cfg.Warnings...) {
		n.log.Warn(w)
		if !slices.Contains(n.cfg.Warnings, w) {
			r.Warnings = append(r.Warnings, w)
		}
	}
	for _, key := range changes.Restart {
		n.log.Warn("changed setting requires a restart", "key", key, "hint", "to apply it, "+startupkey.Action())
	}
	n.log.SetLevel(cfg.Log.Level)
	for _, b := range changes.Added {
		if err := n.addBucket(cfg, b); err != nil {
			n.log.Error("failed to add bucket", "bucket", b.ID, "err", err)
			r.Warnings = append(r.Warnings, fmt.Sprintf("failed to add bucket %s: %v", b.ID, err))
		}
	}
	for _, ch := range changes.Changed {
		n.changeBucket(cfg, ch)
	}
	for _, b := range changes.Removed {
		n.removeBucket(b.ID)
	}
	for _, b := range cfg.EffectiveBuckets() { // the same keytab file may now have another account's keys
		if rb := n.buckets[b.ID]; rb != nil && rb.Holder != accounts.Bucket(b) {
			n.changeBucket(cfg, configs.BucketChange{Old: b, New: b, Login: true})
		}
	}
	n.applyPoolLimits(n.cfg, cfg)
	n.retryRefusedLogins()
	n.fleet.Reload(cfg, changes)
	n.cfg = cfg
	n.publishRouting()
	n.log.Info("reloaded", "added", len(changes.Added), "changed", len(changes.Changed), "removed", len(changes.Removed), "buckets", len(n.buckets))
	return r
}

// publishRouting makes the current configuration visible to sessions.
func (n *Node) publishRouting() {
	router := n.routing.Table().Router
	r := session.Routing{
		Mapping:      loginMapping(n.cfg, n.sessions.Credentials, n.keytabs),
		Console:      console.New(n.runCtx, n.cfg, n, n.status, n.log.Audit()),
		ClientSample: n.cfg.Log.ClientSample, ClientSlow: n.cfg.Log.ClientSlow,
		Buckets: map[string]*session.Bucket{},
	}
	n.selectPooling(&r, n.cfg)
	var gauges []*bucket.Gauges
	pools := map[string]*pool{}
	for id, b := range n.buckets {
		r.Buckets[id], gauges = &b.Bucket, append(gauges, &b.metrics.Governor.Gauges)
		pools[id] = b.pool
	}
	n.gauges.Store(&gauges)
	r.Timeouts, r.ShortestTimeout = clientTimeoutsFunc(router), n.cfg.ShortestTimeout()
	r.Authenticators = n.authenticators()
	r.ForcedEncryption = n.forcedEncryption()
	r.FedAuth, r.PreferTLS12 = n.entraOffer.For(n.cfg.Auth, r.Buckets, n.log.Logger), n.cfg.Kerberos.KeytabFile != ""
	r.Terms = clientTermsFunc(router, len(r.Authenticators) > 0)
	n.sessions.Passwords.Configure(n.cfg.OwnFailedLogins(), n.cfg.Auth.ReverifyAfter)
	n.status.SharedLogins.Configure(n.cfg, n.keytabs.LoginName, n.log.Logger)
	r.Accepted = func(who session.Client) {
		n.status.SharedLogins.Observe(who.Bucket, who.User)
		pools[who.Bucket].noteClientDatabase(who)
	}
	n.routing.Publish(r)
}
