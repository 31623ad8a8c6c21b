package node

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"sluice.internal/sluice.git/configs"
)

// describeChanges lists what a reload from old to now applies, in a few words each. Buckets with
// the same change share an entry. It shows no secrets.
func describeChanges(old, now *configs.Config, d configs.Diff) (lines []string) {
	if len(d.Live) > 0 {
		before, after := valuesByKey(old), valuesByKey(now)
		for _, key := range d.Live {
			lines = append(lines, describeValueChange(key, before[key], after[key]))
		}
	}
	var order []string
	buckets := map[string][]string{} // bucket ids, by description of the change
	add := func(id, change string) {
		if buckets[change] == nil {
			order = append(order, change)
		}
		buckets[change] = append(buckets[change], id)
	}
	for _, b := range d.Added {
		add(b.ID, "added")
	}
	for _, b := range d.Removed {
		add(b.ID, "removed")
	}
	for _, ch := range d.Changed {
		for _, change := range bucketChanges(ch) {
			add(ch.New.ID, change)
		}
	}
	for _, change := range order {
		lines = append(lines, configs.DescribeBuckets(buckets[change])+": "+change)
	}
	return lines
}

func valuesByKey(c *configs.Config) map[string]string {
	values := map[string]string{}
	for _, v := range c.ShortValues() {
		values[v.Key] = v.Value
	}
	return values
}

// describeValueChange returns "key before -> after". It returns just "key changed" if the values are
// long, or if both print the same. Masked secrets and lists of entries can print the same although
// they differ.
func describeValueChange(key string, before, after any) string {
	from, to := fmt.Sprint(before), fmt.Sprint(after)
	if from == to || len(from)+len(to) > 120 {
		return key + " changed"
	}
	return fmt.Sprintf("%s %s -> %s", key, cmp.Or(from, `""`), cmp.Or(to, `""`))
}

func bucketChanges(ch configs.BucketChange) (changes []string) {
	o, n := ch.Old, ch.New
	for _, v := range []struct {
		key           string
		before, after any
	}{
		{"id", o.ID, n.ID},
		{"server", o.Addr(), n.Addr()},
		{"failover_hosts", o.FailoverHosts, n.FailoverHosts},
		{"username", o.Username, n.Username},
		{"keytab_file", o.KeytabFile, n.KeytabFile},
		{"max_connections", o.MaxConnections, n.MaxConnections},
		{"reserve_connections", o.ReserveConnections, n.ReserveConnections},
		{"inspect_transactions", o.InspectTransactions, n.InspectTransactions},
		{"idle_blocker_timeout", o.IdleBlockerTimeout, n.IdleBlockerTimeout},
		{"pooling", o.Pooling, n.Pooling},
		{"ignores_errors", o.IgnoresErrors, n.IgnoresErrors},
		{"min_idle", o.MinIdle, n.MinIdle},
		{"max_idle_time", o.MaxIdleTime, n.MaxIdleTime},
		{"max_lifetime", o.MaxLifetime, n.MaxLifetime},
		{"connection_timeout", o.ConnectionTimeout, n.ConnectionTimeout},
		{"queue_timeout", o.QueueTimeout, n.QueueTimeout},
		{"login_wait", o.LoginWait, n.LoginWait},
		{"max_queue_size", o.MaxQueueSize, n.MaxQueueSize},
		{"login_rate", o.LoginRate, n.LoginRate},
		{"databases", o.Databases, n.Databases},
	} {
		if fmt.Sprint(v.before) != fmt.Sprint(v.after) {
			changes = append(changes, describeValueChange(v.key, v.before, v.after))
		}
	}
	for key, changed := range map[string]bool{
		"password": o.Password != n.Password, "backend_tls": ch.TLS, "pins": !reflect.DeepEqual(o.Pins, n.Pins), "client timeouts": o.Timeouts != n.Timeouts,
	} {
		if changed {
			changes = append(changes, key+" changed")
		}
	}
	slices.Sort(changes)
	return changes
}
