package bucket

import (
	"time"

	"sluice.internal/sluice.git/actors/queue"
)

// Tenant is a group of clients for fair queuing. Clients without a tenant use
// the zero Tenant and are served in FIFO order.
type Tenant struct {
	Name   string
	Weight int // relative share; 0 means 1
	Most   int // maximum connections in use at a time; 0 means unlimited
}

// accounts implements weighted fair queuing: the queue serves the tenant with the
// lowest total charge. A tenant is charged its connection time divided by its
// weight. An idle tenant builds up no credit, because it starts at the total of
// the tenant that was served last.
//
// A request's duration is unknown when it is served, so it is charged the mean
// duration in advance, which is corrected on release.
type accounts struct {
	tenants          map[string]*tenant
	users            map[string]*tenant // users with a connection limit
	waiting          int                // number of tenants with requests in the queue
	changed          []*tenant          // waiting tenants whose new total charge has not been passed to the queue
	virtualTime      float64            // the total charge of the tenant served last, just before it was served
	meanLeaseSeconds float64            // moving average of the seconds that a request holds a connection
	activeWeight     int                // total weight of recently active tenants
}

// tenant is the fair-queuing account of a Tenant. The account outlives the tenant's requests until
// accounts.virtualTime catches up with totalCharge, so a short break does not erase heavy use.
// Users with a connection limit get such an account too.
type tenant struct {
	Tenant
	totalCharge float64 // connection time in seconds, divided by the weight
	busy        int     // connections in use, or being prepared for a request
	queued      int     // requests in the queue
	changed     bool    // the tenant is in accounts.changed

	activeWeight   int  // the weight that the tenant contributes to accounts.activeWeight
	recentlyActive bool // the tenant has been active since the last dropInactive
}

func newAccounts() *accounts {
	return &accounts{tenants: map[string]*tenant{}, users: map[string]*tenant{}, meanLeaseSeconds: 0.01}
}

// charge records the fair-queuing accounts of a request or lease, and the
// connection time charged in advance.
type charge struct {
	tenant   *tenant
	user     *tenant   // nil if the user has no limit
	charged  float64   // seconds charged in advance; 0 while no connection is in use
	servedAt time.Time // when the use of the connection began
}

// lookUp sets r.tenant and r.user, and creates those accounts if needed. It also copies r's weight
// and limits into them. A request may need several lookups, because its accounts can be deleted
// while it is neither queued nor being served.
func (a *accounts) lookUp(r *Request) {
	if r.queued || r.charged > 0 {
		return
	}
	r.tenant = findOrAddTenant(a.tenants, r.Tenant)
	if r.User.Most > 0 {
		r.user = findOrAddTenant(a.users, r.User)
	}
}

// refreshLimits applies changed weights and limits to a request that has no connection yet. The request
// stays with its tenant. If clients are now grouped differently, that tenant is left without a limit,
// because its requests may belong to many of the new tenants.
func (r *Request) refreshLimits() {
	if r.Limits == nil {
		return
	}
	tenant, user := r.Limits.Limits()
	if tenant.Name != r.Tenant.Name {
		tenant = Tenant{Name: r.Tenant.Name}
	}
	r.Tenant = tenant
	r.User = user
	r.tenant.Tenant = tenant
	if r.user != nil {
		r.user.Most = user.Most
	}
}

func findOrAddTenant(in map[string]*tenant, as Tenant) *tenant {
	n := in[as.Name]
	if n == nil {
		n = &tenant{}
		in[as.Name] = n
	}
	n.Tenant = as
	return n
}

// markActive marks a tenant as active. It stays active until it has had no request
// for a second, which bridges the gaps between back-to-back requests.
func (a *accounts) markActive(n *tenant) {
	n.recentlyActive = true
	a.activeWeight += n.Weight - n.activeWeight
	n.activeWeight = n.Weight
}

func (r *Request) hasConnectionLimit() bool { return r.tenant.Most > 0 || r.user != nil }

// recordEnqueue records that r enters the queue, and refunds any connection time charged in advance.
func (a *accounts) recordEnqueue(r *Request) {
	if r.charged > 0 {
		a.endUse(&r.charge, -r.charged)
	}
	a.lookUp(r)
	r.queued = true
	if r.user != nil {
		r.user.queued++
	}
	n := r.tenant
	a.markActive(n)
	if n.queued++; n.queued == 1 {
		a.waiting++
		n.totalCharge = max(n.totalCharge, a.virtualTime)
	}
}

// recordDequeue records that r has left the queue.
func (a *accounts) recordDequeue(r *Request) {
	r.queued = false
	if r.user != nil {
		r.user.queued--
	}
	if r.tenant.queued--; r.tenant.queued == 0 {
		a.waiting--
	}
}

// chargeInAdvance charges r's tenant when r gets a connection or starts a login.
func (a *accounts) chargeInAdvance(r *Request, now time.Time) {
	if r.charged > 0 {
		return
	}
	a.lookUp(r)
	n := r.tenant
	n.totalCharge = max(n.totalCharge, a.virtualTime)
	a.virtualTime = n.totalCharge
	r.charged, r.servedAt = a.meanLeaseSeconds, now
	n.busy++
	a.markActive(n)
	if r.user != nil {
		r.user.busy++
	}
	a.addCharge(n, r.charged)
}

// settleCharge ends the use of a connection, and corrects the prepaid charge to the actual time.
func (a *accounts) settleCharge(u *charge, now time.Time) {
	if u.charged == 0 {
		return
	}
	took := max(now.Sub(u.servedAt).Seconds(), 0)
	a.endUse(u, took-u.charged)
	a.meanLeaseSeconds = max(a.meanLeaseSeconds+(took-a.meanLeaseSeconds)/64, 1e-6)
}

func (a *accounts) endUse(u *charge, difference float64) {
	u.charged = 0
	u.tenant.busy--
	a.markActive(u.tenant)
	if u.user != nil {
		u.user.busy--
	}
	a.addCharge(u.tenant, difference)
}

func (a *accounts) addCharge(n *tenant, seconds float64) {
	n.totalCharge += seconds / float64(max(n.Weight, 1))
	if n.queued > 0 && !n.changed {
		n.changed = true
		a.changed = append(a.changed, n)
	}
}

// syncQueue passes the tenants' changed total charges to the queue.
func (a *accounts) syncQueue(q *queue.State[*Request]) {
	for i, n := range a.changed {
		q.Pay(n.Name, n.totalCharge)
		n.changed, a.changed[i] = false, nil
	}
	a.changed = a.changed[:0]
}

// dropInactive deletes the accounts of tenants and users that have no requests. A tenant is kept if
// it was active since the previous call, or if its total charge still exceeds a.virtualTime.
// dropInactive is called every second.
func (a *accounts) dropInactive() {
	for name, n := range a.tenants {
		if n.recentlyActive || n.busy > 0 || n.queued > 0 {
			n.recentlyActive = false
			continue
		}
		a.activeWeight -= n.activeWeight
		n.activeWeight = 0
		if n.totalCharge <= a.virtualTime {
			delete(a.tenants, name)
		}
	}
	for name, n := range a.users {
		if n.busy == 0 && n.queued == 0 {
			delete(a.users, name)
		}
	}
}

// atShare reports whether a tenant or user, which may be nil, has reached its connection limit.
func (s *state) atShare(n *tenant) bool { return n != nil && n.Most > 0 && n.busy >= s.share(n) }

func (s *state) atTenantLimit(r *Request) bool { return s.atShare(r.tenant) || s.atShare(r.user) }

// share returns how many connections a tenant or user may use on this node.
func (s *state) share(n *tenant) int { return s.entitlement.share(n.Most, s.settings.Limit) }
