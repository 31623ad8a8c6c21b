package command

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// This test follows "Change a startup key" in docs/operations.md.
func TestProgramAppliesStartupKeysInAnUpgrade(t *testing.T) {
	t.Parallel()
	p, clients := newRestartableProgram(t, true)
	edit(t, p.config, "buckets:", fmt.Sprintf("admin: {users: [{user: ops, password: %s, roles: [admin]}]}\nbuckets:", nodetest.Password))
	p.start()
	edit(t, p.config, "proxy: {", `pool: {match_app_name: false, match_host_name: true}
errors: {style: drivers}
tls: {mode: required}
auth: {reverify_after: 7s}
recovery: {key: MDEyMzQ1Njc4OWFiY2RlZg==, other_key: ZmVkY2JhOTg3NjU0MzIxMA==}
proxy: {client_keep_alive: 7s, proxy_protocol_from: [192.0.2.0/24], `)
	check := func(applied bool) {
		t.Helper()
		pending := p.mustCommand("RELOAD")
		for key := range strings.FieldsSeq(`pool.match_app_name pool.match_host_name errors.style tls.mode auth.reverify_after
			recovery.key recovery.other_key proxy.client_keep_alive proxy.proxy_protocol_from`) {
			if strings.Contains(pending, key) == applied {
				t.Errorf("%s should be applied: %v; RELOAD returns %s", key, applied, pending)
			}
		}
		db := nodetest.Open(t, nodetest.DSN(clients, "app1", "encrypt", "disable"))
		defer nodetest.MustClose(t, db)
		if err := db.PingContext(t.Context()); (err != nil) != applied {
			t.Errorf("tls.mode should be applied: %v; an unencrypted client gets %v", applied, err)
		}
	}
	check(false)
	p.upgrade()
	p.awaitEndOfOverlap()
	check(true)
	p.stop()
}
