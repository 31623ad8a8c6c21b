package bucket

import "testing"

// tenantOf assigns a tenant, possibly with a connection limit, in runs that use tenants.
func (m *model) tenantOf(r *Request) {
	if !m.tenants {
		return
	}
	r.Tenant = Tenant{Name: r.Key.User, Weight: len(r.Key.User) % 3, Most: map[string]int{"bob": 1, "eve": 3}[r.Key.User]}
	if r.Key.User == "ann" {
		r.User = Tenant{Name: "ann", Most: 2}
	}
}

// checkTenantAccounts compares the tenants' accounts with their actual usage.
func (m *model) checkTenantAccounts() {
	st, busy, line := m.st, map[*tenant]int{}, map[*tenant]int{}
	count := func(r *charge) {
		if r.charged > 0 {
			busy[r.tenant]++
			busy[r.user]++
		}
	}
	for _, l := range st.conns.leases {
		if l.charged == 0 {
			m.fail("session %d has a connection that its tenant does not pay for", l.session)
		}
		count(&l.charge)
	}
	for _, r := range st.pending {
		count(&r.charge)
		if waits := m.clients[r.Session].queued; r.queued != waits && !m.noQueue {
			m.fail("session %d waits: %t, and by the state: %t", r.Session, waits, r.queued)
		}
		if r.queued {
			line[r.tenant]++
			line[r.user]++
		}
	}
	active := 0
	for name, n := range st.accounts.tenants {
		if busy[n]+line[n] > 0 && n.activeWeight != n.Weight {
			m.fail("%q has requests and a weight of %d, of which %d count", name, n.Weight, n.activeWeight)
		}
		active += n.activeWeight
	}
	if active != st.accounts.activeWeight {
		m.fail("tenants with a weight of %d had requests, told is %d", active, st.accounts.activeWeight)
	}
	for _, in := range []map[string]*tenant{st.accounts.tenants, st.accounts.users} {
		for name, n := range in {
			if n.busy != busy[n] || n.queued != line[n] {
				m.fail("%q uses %d connections and %d wait by the state's count; in fact %d and %d", name, n.busy, n.queued, busy[n], line[n])
			}
			if n.Most > 0 && n.busy > n.Most {
				m.fail("%q uses %d connections of %d", name, n.busy, n.Most)
			}
		}
	}
}

// TestModelNoticesTurns breaks the enforcement of tenant limits, which the model must detect.
func TestModelNoticesTurns(t *testing.T) {
	for name, wrong := range map[string]func(*model, effect){
		"bounds forgotten": func(m *model, _ effect) {
			for _, n := range m.st.accounts.tenants {
				n.busy = 0
			}
		},
		"a tenant that is never let go": func(m *model, e effect) {
			if g, ok := e.(doGrant); ok {
				g.req.tenant.busy++
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(100) {
				m := newModel(seed)
				m.mutate = func(m *model, e effect) []effect {
					wrong(m, e)
					return []effect{e}
				}
				if m.run(300) != nil {
					return
				}
			}
			t.Error("not noticed")
		})
	}
}
