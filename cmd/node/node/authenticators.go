package node

import (
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/auth/entra"
)

// authenticators returns an authenticator for each scheme whose logins the configuration pools.
func (n *Node) authenticators() (all []credential.Authenticator) {
	if n.cfg.Auth.PoolEntraID {
		all = append(all, entra.New())
	}
	if kerberos := n.keytabs.Authenticator(n.log.Logger); kerberos != nil {
		all = append(all, kerberos)
	}
	return all
}
