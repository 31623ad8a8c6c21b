package remedy

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
)

func TestKeysThatAreSetAreNotAdvised(t *testing.T) {
	timeout := configs.Timeouts{IdleTransactionTimeout: new(time.Minute)}
	for _, tc := range []struct {
		reason, key string
		set         func(*configs.Config)
	}{
		{IdleInTransaction, "idle_transaction_timeout", func(c *configs.Config) { c.Proxy.IdleTransactionTimeout = time.Minute }},
		{IdleInTransaction, "idle_transaction_timeout", func(c *configs.Config) { c.Routes = []configs.Route{{Timeouts: timeout}} }},
		{TransactionPin, "idle_transaction_timeout", func(c *configs.Config) { c.Users = []configs.UserRule{{Timeouts: timeout}} }},
		{"unseen_code", "username", func(c *configs.Config) { c.Buckets[0].Username = "sluice" }},
		{"unseen_code", "pins.silence", func(c *configs.Config) { c.Buckets[0].Pins = &configs.Pins{Silence: []string{"unseen_code"}} }},
		{"spid", "pins.silence", func(c *configs.Config) { c.Routes = []configs.Route{{Pins: &configs.Pins{Silence: []string{"spid"}}}} }},
		{"integrated_security", "keytab_file", func(c *configs.Config) { c.Kerberos.KeytabFile = "node.keytab" }},
		{"federated_authentication", "pool_entra_id", func(c *configs.Config) { c.Auth.PoolEntraID = true }},
		{IdentityHold, "identity_hold", func(c *configs.Config) { c.Pool.IdentityHold = 0 }},
	} {
		c := configs.Defaults()
		c.Buckets = []configs.Bucket{{ID: "b"}}
		c.Routes = []configs.Route{{Bucket: "other", Timeouts: timeout}}
		advice := func() string { return AppliedTo(c, c.Effective(c.Buckets[0])).For(tc.reason) }
		if got := advice(); got != For(tc.reason) || !strings.Contains(got, tc.key) {
			t.Errorf("%s, without %s: %s", tc.reason, tc.key, got)
		}
		tc.set(c)
		if got := advice(); got == None || strings.Contains(got, tc.key) {
			t.Errorf("%s, with %s: %s", tc.reason, tc.key, got)
		}
	}
}

func TestUnchangeableProgramsGetOnlyAdviceThatTheOperatorCanFollow(t *testing.T) {
	c := configs.Defaults()
	c.Buckets = []configs.Bucket{{ID: "b"}}
	c.Routes = []configs.Route{{IgnoresErrors: new(true)}}
	a := AppliedTo(c, c.Effective(c.Buckets[0]))
	for reason, want := range map[string]string{
		IdleInTransaction: AllowForEdits, TransactionPin: AllowForEdits, "cursor": AllowFor, "spid": silenceSPID, "unseen_code": For("unseen_code"), "unknown": None,
	} {
		if got := a.For(reason); got != want {
			t.Errorf("%s: %s", reason, got)
		}
	}
}
