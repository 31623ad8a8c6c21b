package configs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Pins changes what pins a client to its backend in transaction pooling. A nil list inherits its value.
type Pins struct {
	Silence []string `mapstructure:"silence"` // reasons that do not pin
	Raise   []string `mapstructure:"raise"`   // reasons that pin although the state could be tracked
}

// AskTransactions selects the servers that are queried for @@TRANCOUNT when a transaction may be
// open.
type AskTransactions string

// The values of AskTransactions.
const (
	AskAuto   AskTransactions = "auto"   // servers that may not report transactions
	AskAlways AskTransactions = "always" // all servers
	AskNever  AskTransactions = "never"
)

// These pin reasons mirror package statement, which configs cannot import. A test compares them.
var (
	// SilenceableReasons can be silenced: the client loses only its own state, which a reset removes
	// before another client gets the backend.
	SilenceableReasons = []string{
		"temp_table", "global_temp", "cursor", "app_lock", "xml_document", "trace_flag", "identity_insert", "open_key", "ole_object",
		"prepared_statement", "unseen_code", "server_state", "rand_seed", "spid", "session_list",
	}
	// RaisableReasons do not pin by default, but pins.raise can make them pin.
	RaisableReasons = []string{"set_option", "prepared_statement", "unseen_code", "spid", "transaction", "temp_table"}
	// FixedReasons maps the reasons that cannot be silenced to an explanation.
	FixedReasons = map[string]string{
		"transaction":              "a transaction is bound to its connection",
		"dtc":                      "a transaction is bound to its connection",
		"bulk_load":                "the rows must follow on the same connection",
		"execute_as":               "a reset does not end it, so the next client would act as another user",
		"app_role":                 "a reset does not end it, so the next client would act as another user",
		"single_user":              "other clients would enter a database that this client has exclusive access to",
		"session_context":          "row-level security may depend on it",
		"session_context_readonly": "row-level security may depend on it",
		"set_option":               "statements would run with the wrong options",
		"too_long":                 "the session state is unknown",
		"not_understood":           "the session state is unknown",
		"session_pooling":          "the client's bucket or route has session pooling",
		"out_of_step":              "the session state is unknown",
	}
)

// inheritFrom returns p with its unset lists inherited from the argument.
func (p *Pins) inheritFrom(from Pins) Pins {
	if p == nil {
		return from
	}
	q := *p
	if q.Silence == nil {
		q.Silence = from.Silence
	}
	if q.Raise == nil {
		q.Raise = from.Raise
	}
	return q
}

// RoutePooling returns the pooling mode and pins for clients that route i sends to bucket b. i is
// -1 for clients that matched no route.
func (c *Config) RoutePooling(i int, b EffectiveBucket) (PoolingMode, Pins) {
	if i < 0 {
		return b.Pooling, b.Pins
	}
	r := c.Routes[i]
	return cmp.Or(r.Pooling, b.Pooling), r.Pins.inheritFrom(b.Pins)
}

const matchHostNameKey = "pool.match_host_name"

// DetectsHostName reports whether clients that call HOST_NAME() get backends with their own
// host name. That is the case unless pool.match_host_name is given, as true or as false.
func (c *Config) DetectsHostName() bool {
	return !c.Pool.MatchHostName && !c.origins.has(matchHostNameKey)
}

// pooling checks the keys pooling and pins of an entry.
func (v *checker) pooling(key func(name string) string, mode PoolingMode, p *Pins) {
	if mode != "" {
		oneOf(v, key("pooling"), mode, PoolingSession, PoolingTransaction, PoolingObserve)
	}
	if p == nil {
		return
	}
	for j, name := range p.Silence {
		want := describeValidReasons(name, SilenceableReasons)
		if why, fixed := FixedReasons[name]; fixed {
			want = "cannot be silenced: " + why
		}
		v.require(containsFold(SilenceableReasons, name), indexPath(key("pins.silence"), j), name, want)
	}
	for j, name := range p.Raise {
		v.require(containsFold(RaisableReasons, name), indexPath(key("pins.raise"), j), name, describeValidReasons(name, RaisableReasons))
		both := containsFold(p.Silence, name)
		v.require(!both, indexPath(key("pins.raise"), j), name, "is also in pins.silence; remove it from one of the lists")
	}
}

// describeValidReasons lists the valid reasons, and suggests the closest one.
func describeValidReasons(name string, list []string) string {
	best, cost := "", 4
	for _, r := range list {
		if d := distance(strings.ToLower(name), r); d < cost {
			best, cost = r, d
		}
	}
	want := "must be one of " + strings.Join(list, ", ")
	if best != "" {
		want += "; did you mean " + best + "?"
	}
	return want
}

// poolingWarnings warns about unused pin settings, and about silenced reasons, which can lose state.
func (c *Config) poolingWarnings() []string {
	var w []string
	entry := func(name string, mode PoolingMode, own *Pins) {
		if own == nil {
			return
		}
		if mode == PoolingSession {
			w = append(w, name+": pins is not used, because pooling is session")
			return
		}
		state := slices.DeleteFunc(slices.Clone(own.Silence), func(r string) bool { return strings.EqualFold(r, "session_list") })
		if len(state) > 0 {
			w = append(w, fmt.Sprintf("%s: pins.silence %s: clients may lose this session state between requests", name, strings.Join(state, ", ")))
		}
		if len(state) < len(own.Silence) {
			w = append(w, name+": pins.silence session_list: clients that count users in system views get the number of server connections")
		}
	}
	own, byRoute := map[string]PoolingMode{}, map[string]PoolingMode{} // pooling modes by bucket id
	for _, r := range c.Routes {
		if r.Pooling != "" && r.Pooling != PoolingSession {
			byRoute[FoldName(r.Bucket)] = r.Pooling
		}
	}
	for _, b := range c.Buckets {
		id := FoldName(b.ID)
		own[id] = cmp.Or(b.Pooling, c.Proxy.Pooling)
		entry("bucket "+b.ID, cmp.Or(byRoute[id], byRoute[""], own[id]), b.Pins)
	}
	for i, r := range c.Routes {
		entry(indexPath("routes", i), cmp.Or(r.Pooling, own[FoldName(r.Bucket)]), r.Pins)
	}
	return Abridge(w)
}
