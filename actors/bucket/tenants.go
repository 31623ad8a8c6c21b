package bucket

import (
	"time"

	"sluice.internal/sluice.git/actors/queue"
)

// Tenant is a group of clients whose requests take turns with those of other
// tenants. The zero Tenant is for clients without one, which are served in order.
type Tenant struct {
	Name   string
	Weight int // of its turns; 0 is 1
	Most   int // of the bucket's connections that it may use at a time; 0: any number
}

// accounts are what tenants use and have paid for it: the queue serves the tenant that has
// paid least. A tenant pays for the time for which it uses connections, less with more weight.
// Nobody saves up by staying away: a newcomer begins with what the last one served had paid.
//
// How long a request will take is not known when it is served, so it pays for
// what is usual then, and for the difference when it gives its connection back.
type accounts struct {
	tenants map[string]*tenant
	users   map[string]*tenant // whose connections are bounded
	waiting int                // tenants with requests in the queue
	changed []*tenant          // tenants with requests in the queue that does not know yet what they have paid
	paid    float64            // by the last tenant served, before that
	usual   float64            // seconds for which a request uses a connection
	active  int                // weights of the tenants that had requests lately
}

// tenant is a Tenant of which requests wait or are served, or that has paid ahead.
type tenant struct {
	Tenant
	paid    float64 // seconds, divided by the weight
	busy    int     // connections in use, or on their way to a request
	waits   int     // requests in the queue
	changed bool    // it is in accounts.changed

	counted int  // of accounts.active
	seen    bool // since the last forget
}

func newAccounts() *accounts {
	return &accounts{tenants: map[string]*tenant{}, users: map[string]*tenant{}, usual: 0.01}
}

// use is what a request or a lease is charged for.
type use struct {
	tenant  *tenant
	user    *tenant   // nil without a limit
	charged float64   // what its tenant has paid ahead; 0: nothing is used
	served  time.Time // since when
}

// enter finds the tenant of a request, which may have been forgotten while it neither
// waited nor was served. The tenant's weight and limit are those of its latest request.
func (a *accounts) enter(r *Request) {
	if r.queued || r.charged > 0 {
		return
	}
	r.tenant = known(a.tenants, r.Tenant)
	if r.User.Most > 0 {
		r.user = known(a.users, r.User)
	}
}

func known(in map[string]*tenant, as Tenant) *tenant {
	n := in[as.Name]
	if n == nil {
		n = &tenant{}
		in[as.Name] = n
	}
	n.Tenant = as
	return n
}

// count notes that a tenant has requests. It counts until it had none for a second:
// a client that sends one request after the other is not gone between two.
func (a *accounts) count(n *tenant) {
	n.seen = true
	a.active += n.Weight - n.counted
	n.counted = n.Weight
}

func (r *Request) bounded() bool { return r.tenant.Most > 0 || r.user != nil }

// waits notes that r goes into the queue, and uses nothing.
func (a *accounts) waits(r *Request) {
	if r.charged > 0 {
		a.returned(&r.use, -r.charged)
	}
	a.enter(r)
	r.queued = true
	if r.user != nil {
		r.user.waits++
	}
	n := r.tenant
	a.count(n)
	if n.waits++; n.waits == 1 {
		a.waiting++
		n.paid = max(n.paid, a.paid)
	}
}

// leaves notes that r is not in the queue any more.
func (a *accounts) leaves(r *Request) {
	r.queued = false
	if r.user != nil {
		r.user.waits--
	}
	if r.tenant.waits--; r.tenant.waits == 0 {
		a.waiting--
	}
}

// serve notes that r gets a connection, or has a login under way.
func (a *accounts) serve(r *Request, now time.Time) {
	if r.charged > 0 {
		return
	}
	a.enter(r)
	n := r.tenant
	n.paid = max(n.paid, a.paid)
	a.paid = n.paid
	r.charged, r.served = a.usual, now
	n.busy++
	a.count(n)
	if r.user != nil {
		r.user.busy++
	}
	a.pay(n, r.charged)
}

// done notes that nothing is used any more.
func (a *accounts) done(u *use, now time.Time) {
	if u.charged == 0 {
		return
	}
	took := max(now.Sub(u.served).Seconds(), 0)
	a.returned(u, took-u.charged)
	a.usual = max(a.usual+(took-a.usual)/64, 1e-6)
}

func (a *accounts) returned(u *use, difference float64) {
	u.charged = 0
	u.tenant.busy--
	a.count(u.tenant)
	if u.user != nil {
		u.user.busy--
	}
	a.pay(u.tenant, difference)
}

func (a *accounts) pay(n *tenant, seconds float64) {
	n.paid += seconds / float64(max(n.Weight, 1))
	if n.waits > 0 && !n.changed {
		n.changed = true
		a.changed = append(a.changed, n)
	}
}

// tell tells the queue what the tenants have paid.
func (a *accounts) tell(q *queue.State[*Request]) {
	for i, n := range a.changed {
		q.Pay(n.Name, n.paid)
		n.changed, a.changed[i] = false, nil
	}
	a.changed = a.changed[:0]
}

// forget drops tenants of which nothing needs to be remembered. It is called each second.
func (a *accounts) forget() {
	for name, n := range a.tenants {
		if n.seen || n.busy > 0 || n.waits > 0 {
			n.seen = false
			continue
		}
		a.active -= n.counted
		n.counted = 0
		if n.paid <= a.paid {
			delete(a.tenants, name)
		}
	}
	for name, n := range a.users {
		if n.busy == 0 && n.waits == 0 {
			delete(a.users, name)
		}
	}
}

// full reports whether r has to wait for another request of its tenant or user to end.
func (s *state) full(r *Request) bool {
	return r.tenant != nil && (r.tenant.Most > 0 && r.tenant.busy >= s.part(r.tenant) || r.user != nil && r.user.busy >= s.part(r.user))
}

// part is how many connections a tenant or user may use at this node.
func (s *state) part(n *tenant) int { return s.entitled.part(n.Most, s.set.Limit) }
