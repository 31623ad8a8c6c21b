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

// errBreaksServers marks a refusal that a confirmation overrides.
var errBreaksServers = errors.New("correct backend_tls")

// tryChange tests a new configuration against the servers, before a reload or an upgrade applies it. It fails if a
// server rejects a changed login, or if a working server fails the new TLS settings and the operator has not confirmed them.
func (n *Node) tryChange(cfg *configs.Config, accounts *keytabs.Set, consent routing.Consent) ([]*loginTrial, error) {
	if n.life.Phase().Replaced() { // the serving process has tested it
		return nil, nil
	}
	trials, err := n.tryNewLogins(cfg, accounts)
	if err != nil {
		return nil, err
	}
	token := "backend_tls=" + cfg.BackendTLSDigest()
	if consent.ConfirmsToken(token) {
		return trials, nil
	}
	servers, err := n.serversWithNewTLS(cfg)
	if err != nil {
		return nil, err
	}
	if err := changetest.Run(n.runCtx, servers); err != nil {
		return nil, fmt.Errorf("%w\n%w, or, to stop using those servers, run `sluice reload --fleet` with --redirect %s added "+
			"(in the console: FLEET RELOAD REDIRECT '%[3]s')", err, errBreaksServers, token)
	}
	return trials, nil
}

// tryChangeOfUpgrade is tryChange for the files that a new process would read. Only that process must accept their keytabs.
func (n *Node) tryChangeOfUpgrade(cfg *configs.Config) error {
	accounts, err := keytabs.Load(cfg, n.keytabs)
	if err != nil {
		accounts = n.keytabs
	}
	if _, err = n.tryChange(cfg, accounts, routing.Consent{}); errors.Is(err, errBreaksServers) {
		return fmt.Errorf("%w, and then run sluice upgrade", err)
	}
	return err
}

// serversWithNewTLS returns the servers that get other TLS settings in cfg. Both settings are tried at the new address,
// which may be another name of the same server.
func (n *Node) serversWithNewTLS(cfg *configs.Config) (servers []changetest.Server, _ error) {
	running := n.config()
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
				Name: "bucket " + ch.New.ID, New: changetest.Handshake(after, address), Running: changetest.Handshake(before, address),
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
			Name: "directory", New: changetest.Handshake(after, address), Running: changetest.Handshake(before, address),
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
