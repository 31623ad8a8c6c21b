package configs

import (
	"cmp"
	"fmt"
	"time"
)

// Timeouts overrides the global client timeouts. A nil pointer inherits its value.
type Timeouts struct {
	IdleTransactionTimeout *time.Duration `mapstructure:"idle_transaction_timeout" default:"inherited"`
	ClientIdleTimeout      *time.Duration `mapstructure:"client_idle_timeout" default:"inherited"`
	QueryTimeout           *time.Duration `mapstructure:"query_timeout" default:"inherited"`
	TransactionTimeout     *time.Duration `mapstructure:"transaction_timeout" default:"inherited"`
	SessionTimeout         *time.Duration `mapstructure:"session_timeout" default:"inherited"`
}

// ClientTimeouts are a client's effective timeouts; 0: no timeout.
type ClientTimeouts struct{ IdleTransaction, ClientIdle, Query, Transaction, Session time.Duration }

// inheritFrom returns t with its unset timeouts inherited from the argument.
func (t Timeouts) inheritFrom(from ClientTimeouts) ClientTimeouts {
	return ClientTimeouts{
		IdleTransaction: or(t.IdleTransactionTimeout, from.IdleTransaction),
		ClientIdle:      or(t.ClientIdleTimeout, from.ClientIdle),
		Query:           or(t.QueryTimeout, from.Query),
		Transaction:     or(t.TransactionTimeout, from.Transaction),
		Session:         or(t.SessionTimeout, from.Session),
	}
}

// ShortestTimeout returns the shortest timeout that is set for any client, or 0.
func (c *Config) ShortestTimeout() (shortest time.Duration) {
	add := func(t Timeouts, from ClientTimeouts) {
		all := t.inheritFrom(from)
		for _, d := range []time.Duration{all.IdleTransaction, all.ClientIdle, all.Query, all.Transaction, all.Session} {
			if d > 0 && (shortest == 0 || d < shortest) {
				shortest = d
			}
		}
	}
	add(Timeouts{}, c.Proxy.timeouts())
	for _, b := range c.Buckets {
		add(b.Timeouts, ClientTimeouts{})
	}
	for _, r := range c.Routes {
		add(r.Timeouts, ClientTimeouts{})
	}
	for _, u := range c.Users {
		add(u.Timeouts, ClientTimeouts{})
	}
	return shortest
}

func (p Proxy) timeouts() ClientTimeouts {
	return ClientTimeouts{p.IdleTransactionTimeout, p.ClientIdleTimeout, p.QueryTimeout, p.TransactionTimeout, p.SessionTimeout}
}

// ClientTimeouts returns the timeouts for clients of user i that route j sent to bucket b. An index
// of -1 means that no user or no route matched.
func (c *Config) ClientTimeouts(i, j int, b Bucket) ClientTimeouts {
	t := b.Timeouts.inheritFrom(c.Proxy.timeouts())
	if j >= 0 {
		t = c.Routes[j].Timeouts.inheritFrom(t)
	}
	if i >= 0 {
		t = c.Users[i].Timeouts.inheritFrom(t)
	}
	return t
}

func (v *checker) timeouts() {
	p := v.c.Proxy
	v.notNegative("proxy.idle_transaction_timeout", p.IdleTransactionTimeout, "no timeout")
	v.notNegative("proxy.client_idle_timeout", p.ClientIdleTimeout, "no timeout")
	v.notNegative("proxy.query_timeout", p.QueryTimeout, "no timeout")
	v.notNegative("proxy.transaction_timeout", p.TransactionTimeout, "no timeout")
	v.notNegative("proxy.idle_blocker_timeout", p.IdleBlockerTimeout, "no timeout")
	entry := func(path string, t Timeouts) {
		check := func(name string, d *time.Duration) { v.notNegative(path+"."+name, or(d, 0), "no timeout") }
		check("idle_transaction_timeout", t.IdleTransactionTimeout)
		check("client_idle_timeout", t.ClientIdleTimeout)
		check("query_timeout", t.QueryTimeout)
		check("transaction_timeout", t.TransactionTimeout)
		check("session_timeout", t.SessionTimeout)
	}
	for i, b := range v.c.Buckets {
		entry(indexPath("buckets", i), b.Timeouts)
		v.notNegative(indexPath("buckets", i)+".idle_blocker_timeout", or(b.IdleBlockerTimeout, 0), "no timeout")
	}
	for i, r := range v.c.Routes {
		entry(indexPath("routes", i), r.Timeouts)
	}
	for i, u := range v.c.Users {
		entry(indexPath("users", i), u.Timeouts)
	}
}

// timeoutWarnings warns about timeouts that can never take effect.
func (c *Config) timeoutWarnings() []string {
	var w []string
	for _, b := range c.Buckets {
		t := c.ClientTimeouts(-1, -1, b)
		if t.Transaction > 0 && cmp.Or(t.IdleTransaction, t.Transaction) > t.Transaction {
			w = append(w, fmt.Sprintf("bucket %s: idle_transaction_timeout has no effect, because transaction_timeout is shorter", b.ID))
		}
	}
	return Abridge(w)
}
