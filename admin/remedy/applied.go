package remedy

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/configs"
)

// Applied lists the advice that a bucket's configuration already follows. In its zero value, all advice is still open.
type Applied struct {
	TransactionPooling bool
	Inspection         bool // inspect_transactions is set, whether or not it has an effect
	IdleTimeout        bool // idle_transaction_timeout
	ReleasesReaders    bool // pins.raise does not list transaction
	FairnessLimit      bool // fairness.max_connections
	// Unchangeable stands for ignores_errors. Such a program is taken to be one that cannot be changed, and never reconnects.
	Unchangeable bool

	bucketLogin, keytab, entraID, noIdentityHold bool
	silenced                                     []string
}

// AppliedTo returns the advice that c follows for the bucket b. A key of a route or user counts if it can apply to any
// client of b, because an operator who has set it there knows of it.
func AppliedTo(c *configs.Config, b configs.EffectiveBucket) Applied {
	a := Applied{
		TransactionPooling: b.Pooling == configs.PoolingTransaction,
		Inspection:         b.InspectTransactions,
		IdleTimeout:        b.Timeouts.IdleTransaction > 0,
		FairnessLimit:      c.Fairness.MaxConnections > 0,
		Unchangeable:       b.IgnoresErrors,
		bucketLogin:        b.HasLogin(),
		keytab:             c.Kerberos.KeytabFile != "",
		entraID:            c.Auth.PoolEntraID,
		noIdentityHold:     c.Pool.IdentityHold == 0,
		silenced:           slices.Clone(b.Pins.Silence),
	}
	raised := slices.Contains(b.Pins.Raise, TransactionPin)
	for i := range c.Routes {
		r := &c.Routes[i]
		if !r.AppliesTo(b.ID) {
			continue
		}
		a.IdleTimeout = a.IdleTimeout || isPositive(r.IdleTransactionTimeout)
		a.Unchangeable = a.Unchangeable || r.IgnoresErrors != nil && *r.IgnoresErrors
		if r.Pins != nil {
			a.silenced = append(a.silenced, r.Pins.Silence...)
			raised = raised || slices.Contains(r.Pins.Raise, TransactionPin)
		}
	}
	for i := range c.Users {
		a.IdleTimeout = a.IdleTimeout || isPositive(c.Users[i].IdleTransactionTimeout)
	}
	a.ReleasesReaders = !raised
	return a
}

func isPositive(d *time.Duration) bool { return d != nil && *d > 0 }

// remaining returns the part of a remedy that is still to be done, or "".
func (a Applied) remaining(text string) string {
	switch {
	case text == setBucketUser && a.bucketLogin, text == setIdleTimeout && (a.IdleTimeout || a.Unchangeable):
		return ""
	case text == silenceCode && slices.Contains(a.silenced, "unseen_code"), text == silenceSPID && slices.Contains(a.silenced, "spid"):
		return "Reconnect the client, if you have silenced this pin for it since its login."
	case text == setKeytab && a.keytab:
		return "Let the clients use Kerberos, and reconnect them."
	case text == poolEntraID && a.entraID:
		return "Reconnect the client."
	case text == lowerIdentityHold && a.noIdentityHold:
		return "No setting shortens this hold."
	}
	return text
}
