package configs

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Diff lists the changes between two configurations, for a reload.
type Diff struct {
	Added   []EffectiveBucket
	Removed []EffectiveBucket // removed buckets, with their old settings
	Changed []BucketChange

	// Live lists the changed keys outside buckets that a reload applies. Restart lists those that keep
	// their old value until a restart. A changed list appears under the list's key. Both are in
	// declaration order.
	Live    []string
	Restart []string
}

// BucketChange is a bucket that is in both configurations and differs.
type BucketChange struct {
	Old, New EffectiveBucket

	Address   bool // host, port or failover_hosts: open backends go to the wrong server
	Login     bool // username, password or keytab_file
	TLS       bool // backend_tls, or the contents of its ca_file: open backends keep their old TLS settings
	Databases bool // the listed databases
	Limit     bool // max_connections
	Pooling   bool // pooling or pins
	Timing    bool // timeouts, lifetimes, min_idle, queue size and other settings that take effect when next used
}

// Reconnect reports whether backends that are open no longer fit the bucket and
// must be replaced once their clients are done.
func (c BucketChange) Reconnect() bool { return c.Address || c.Login || c.TLS }

// Compare returns the differences between the old and the new configuration. It compares the
// effective values of buckets, so a changed default appears in every bucket that inherits it.
func Compare(old, now *Config) Diff {
	var d Diff
	before, after := old.byID(), now.byID()
	for _, b := range now.EffectiveBuckets() {
		was, there := before[strings.ToLower(b.ID)]
		switch {
		case !there:
			d.Added = append(d.Added, b)
		case !reflect.DeepEqual(was, b):
			d.Changed = append(d.Changed, bucketChange(was, b))
			if !strings.EqualFold(was.SlotsID, b.SlotsID) {
				d.Restart = append(d.Restart, "buckets."+b.ID+".former_id")
			}
		}
	}
	for _, b := range old.EffectiveBuckets() {
		if _, there := after[strings.ToLower(b.ID)]; !there {
			d.Removed = append(d.Removed, b)
		}
	}
	d.compareKeys(reflect.ValueOf(old).Elem(), reflect.ValueOf(now).Elem(), "", false)
	return d
}

// Renamed returns a warning for each bucket that was renamed without former_id, so that its old and
// new connections count against separate limits.
func (d Diff) Renamed() []string {
	var w []string
	for _, b := range d.Added {
		for _, was := range d.Removed {
			if was.Addr() == b.Addr() && !strings.EqualFold(was.SlotsID, b.SlotsID) {
				w = append(w, fmt.Sprintf("bucket %s has the same server as the removed bucket %s, so their connections together can exceed max_connections; set former_id: %s to share one limit", b.ID, was.ID, was.SlotsID))
			}
		}
	}
	return w
}

func (c *Config) byID() map[string]EffectiveBucket {
	m := make(map[string]EffectiveBucket, len(c.Buckets))
	for _, b := range c.EffectiveBuckets() {
		m[strings.ToLower(b.ID)] = b
	}
	return m
}

func bucketChange(was, b EffectiveBucket) BucketChange {
	return BucketChange{
		Old: was, New: b,
		Address:   was.Addr() != b.Addr() || !slices.Equal(was.FailoverHosts, b.FailoverHosts),
		Login:     was.Username != b.Username || was.Password != b.Password || was.KeytabFile != b.KeytabFile,
		TLS:       was.BackendTLS != b.BackendTLS || was.authorities != b.authorities,
		Databases: !slices.Equal(was.Databases, b.Databases),
		Limit:     was.MaxConnections != b.MaxConnections,
		Pooling:   was.Pooling != b.Pooling || !reflect.DeepEqual(was.Pins, b.Pins),
		Timing: was.MinIdle != b.MinIdle || was.MaxIdleTime != b.MaxIdleTime || was.MaxLifetime != b.MaxLifetime ||
			was.ConnectionTimeout != b.ConnectionTimeout || was.QueueTimeout != b.QueueTimeout || was.LoginWait != b.LoginWait || was.MaxQueueSize != b.MaxQueueSize || was.LoginRate != b.LoginRate ||
			was.ReserveConnections != b.ReserveConnections || was.Timeouts != b.Timeouts || was.IgnoresErrors != b.IgnoresErrors ||
			was.InspectTransactions != b.InspectTransactions || was.IdleBlockerTimeout != b.IdleBlockerTimeout,
	}
}

// Running returns the configuration in effect after a reload to c. Keys that need a restart keep
// their previous values, so the next reload reports them again unless they were reverted.
func (c *Config) Running(before *Config) *Config {
	now := *c
	now.DefaultStateDir = before.DefaultStateDir
	keepRestartOnlyKeys(reflect.ValueOf(before).Elem(), reflect.ValueOf(&now).Elem())
	now.Buckets = slices.Clone(c.Buckets)
	for i, b := range now.Buckets {
		for _, was := range before.Buckets {
			if strings.EqualFold(was.ID, b.ID) {
				now.Buckets[i].FormerID = was.FormerID
			}
		}
	}
	return &now
}

func keepRestartOnlyKeys(before, now reflect.Value) {
	old := fieldsOf(before)
	for i, f := range fieldsOf(now) {
		switch {
		case f.Tag.Get("live") == "true":
		case f.value.Kind() == reflect.Struct:
			keepRestartOnlyKeys(old[i].value, f.value)
		default:
			f.value.Set(old[i].value)
		}
	}
}

// compareKeys records the keys that differ between the old and new values of a
// configuration group.
func (d *Diff) compareKeys(old, now reflect.Value, prefix string, live bool) {
	after := fieldsOf(now)
	for i, f := range fieldsOf(old) {
		name := f.name
		if prefix+name == "buckets" {
			continue
		}
		applies := live || f.Tag.Get("live") == "true"
		a, b := f.value, after[i].value
		switch {
		case a.Kind() == reflect.Struct:
			d.compareKeys(a, b, prefix+name+".", applies)
		case reflect.DeepEqual(a.Interface(), b.Interface()):
		case a.Kind() == reflect.Slice && a.Len() == 0 && b.Len() == 0: // nil and empty slices are equal
		case applies:
			d.Live = append(d.Live, prefix+name)
		default:
			d.Restart = append(d.Restart, prefix+name)
		}
	}
}
