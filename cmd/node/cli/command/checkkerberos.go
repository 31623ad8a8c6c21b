package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/auth/kerberos"
	"sluice.internal/sluice.git/auth/keytabs"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/plural"
)

var errKerberos = errors.New("the Kerberos test failed")

// checkKerberos tests each keytab at the KDC, then the node's SPN and its delegation to each server.
func (f *findings) checkKerberos(ctx context.Context, cfg *configs.Config, accounts *keytabs.Set) error {
	before := len(f.errors)
	test := func(err error, passed string) bool {
		if err != nil {
			f.errors = append(f.errors, "kerberos: "+err.Error())
		} else if passed != "" {
			f.passed = append(f.passed, "kerberos: ok: "+passed)
		}
		return err == nil
	}
	for _, a := range accounts.All() {
		name := a.Keytab().Principal()
		if !test(a.CheckKeytab(ctx), "the KDC accepts the keytab of "+name) || a != accounts.Node() || !test(a.CheckOwnSPN(ctx, ""), "") {
			continue
		}
		f.checkOwnSPN(ctx, cfg, a)
		if cfg.Auth.Mode == configs.AuthMapped {
			continue
		}
		delegated := 0
		for _, b := range cfg.EffectiveBuckets() {
			err := node.TryDelegation(ctx, cfg, b, a)
			if err == nil {
				delegated++
				continue
			}
			test(fmt.Errorf("bucket %s: %w", b.ID, err), "")
			if kerberos.CauseOf(err) == kerberos.KDCUnreachable {
				break
			}
		}
		if delegated > 0 {
			test(nil, fmt.Sprintf("%s may delegate to the servers of %s", name, plural.Count(delegated, "bucket")))
		}
	}
	if len(f.errors) > before {
		return errKerberos
	}
	return nil
}

// checkOwnSPN tests whether the node's keytab can decrypt the tickets that clients will present. Their
// SPN depends on the host name that clients use, which is not in the configuration. So it tries each
// name in the TLS certificate, and only warns if none works.
func (f *findings) checkOwnSPN(ctx context.Context, cfg *configs.Config, a *kerberos.Account) {
	var names []string
	if pair, err := cfg.TLS.LoadCertificate(); err == nil {
		names = slices.DeleteFunc(pair.Leaf.DNSNames, func(name string) bool { return strings.Contains(name, "*") })
	}
	if len(names) == 0 {
		f.passed = append(f.passed, "kerberos: ok: the account has an SPN; its name was not tested, because tls.cert_file names no host")
		return
	}
	var first error
	for _, name := range names {
		spn := kerberos.SPN(name, cfg.Proxy.ListenPort)
		err := a.CheckOwnSPN(ctx, spn)
		if err == nil {
			f.passed = append(f.passed, "kerberos: ok: the keytab decrypts tickets for "+spn)
			return
		}
		first = cmp.Or(first, err)
	}
	f.warnings = append(f.warnings, fmt.Sprintf("kerberos: if clients connect to a name in tls.cert_file, on port %d, their logins are not pooled: %v", cfg.Proxy.ListenPort, first))
}
