package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/auth/keytabs"
	"sluice.internal/sluice.git/cmd/node/node/changetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/routing/directory"
)

// errConfirmable marks a refusal that a confirmation overrides.
var errConfirmable = errors.New("run `sluice reload --fleet` with --redirect")

// untestedToken confirms that a change is applied to the buckets that have no slot for its test.
const untestedToken = "untested=apply"

// tryChange tests a new configuration against the servers, before a reload or an upgrade applies it. It fails if a
// server rejects a changed login. Unless the operator has confirmed it, it also fails if a working server fails the
// new TLS settings, or if its pool has no slot for a test.
func (n *Node) tryChange(cfg *configs.Config, accounts *keytabs.Set, consent routing.Consent) ([]*loginTrial, error) {
	if n.life.Phase().Replaced() { // the serving process has tested it
		return nil, nil
	}
	trials, err := n.tryNewLogins(cfg, accounts)
	if consent.ConfirmsToken(untestedToken) && errors.Is(err, changetest.ErrNoSlot) {
		err = nil
	}
	if err == nil {
		err = n.tryNewTLS(cfg, consent)
	}
	switch {
	case !errors.Is(err, changetest.ErrNoSlot):
		return trials, err
	case consent.ConfirmsToken(untestedToken):
		return trials, nil
	}
	return nil, askToConfirm(err, "try again later, or, to apply the change untested", untestedToken)
}

func (n *Node) tryNewTLS(cfg *configs.Config, consent routing.Consent) error {
	token := "backend_tls=" + cfg.BackendTLSDigest()
	if consent.ConfirmsToken(token) {
		return nil
	}
	servers, err := n.serversWithNewTLS(cfg)
	if err != nil {
		return err
	}
	if err = changetest.Run(n.runCtx, servers); err != nil && !errors.Is(err, changetest.ErrNoSlot) {
		return askToConfirm(err, "correct backend_tls, or, to stop using those servers", token)
	}
	return err
}

func askToConfirm(refusal error, advice, token string) error {
	return fmt.Errorf("%w\n%s, %w %s added (in the console: FLEET RELOAD REDIRECT '%[4]s')", refusal, advice, errConfirmable, token)
}

// poolFor returns the running bucket in whose limit b's server is tested, or nil for a new bucket at a new address. A
// bucket's slots also cover its next address, which may be another name of the same server.
func poolFor(pools []*runningBucket, b configs.EffectiveBucket) *runningBucket {
	var sameServer *runningBucket
	for _, rb := range pools {
		if rb.ID == b.ID {
			return rb
		}
		if strings.EqualFold(rb.Server, b.Addr()) {
			sameServer = rb
		}
	}
	return sameServer
}

// testSlot returns the slot for tests of rb's server. rb may be nil.
func (rb *runningBucket) testSlot() changetest.Slot {
	if rb == nil {
		return changetest.Unlimited
	}
	return changetest.SlotOf(rb.Governor, &rb.metrics.Governor.Gauges)
}

// tryChangeOfUpgrade is tryChange for the files that a new process would read. Only that process must accept their keytabs.
func (n *Node) tryChangeOfUpgrade(cfg *configs.Config) error {
	accounts, err := keytabs.Load(cfg, n.keytabs)
	if err != nil {
		accounts = n.keytabs
	}
	if _, err = n.tryChange(cfg, accounts, routing.Consent{}); errors.Is(err, errConfirmable) {
		return fmt.Errorf("%w, and then run sluice upgrade", err)
	}
	return err
}

// serversWithNewTLS returns the servers that get other TLS settings in cfg. Both settings are tried at the new address,
// which may be another name of the same server.
func (n *Node) serversWithNewTLS(cfg *configs.Config) (servers []changetest.Server, _ error) {
	running, pools := n.config(), n.bucketList()
	for _, ch := range successorsOf(configs.Compare(running, cfg)) {
		if ch.New.HasTLSOf(ch.Old) {
			continue
		}
		before, beforeErr := n.newTarget(running, ch.Old)
		after, afterErr := n.newTarget(cfg, ch.New)
		if err := errors.Join(beforeErr, afterErr); err != nil {
			return nil, err
		}
		before.Forcing, after.Forcing = nil, nil // a test must not change what clients are offered
		for _, address := range after.Addresses() {
			servers = append(servers, changetest.Server{
				Name: "bucket " + ch.New.ID, Slot: poolFor(pools, ch.New).testSlot(),
				New: changetest.Handshake(after, address), Running: changetest.Handshake(before, address),
			})
		}
	}
	if cfg.HasAuthoritiesOf(running) || cfg.Directory.ConnectionString != running.Directory.ConnectionString {
		return servers, nil
	}
	before, after := directory.ValidatedServer(running), directory.ValidatedServer(cfg)
	if before == nil || after == nil {
		return servers, nil
	}
	for _, address := range after.Addresses() {
		servers = append(servers, changetest.Server{
			Name: "directory", Slot: changetest.Unlimited, New: changetest.Handshake(after, address), Running: changetest.Handshake(before, address),
		})
	}
	return servers, nil
}

// successorsOf returns the changed buckets, and those that take over the server of a removed one, as in a rename.
func successorsOf(d configs.Diff) []configs.BucketChange {
	all := d.Changed
	for _, b := range d.Added {
		if i := slices.IndexFunc(d.Removed, func(was configs.EffectiveBucket) bool { return strings.EqualFold(was.Addr(), b.Addr()) }); i >= 0 {
			all = append(all, configs.BucketChange{Old: d.Removed[i], New: b})
		}
	}
	return all
}
