package node

import (
	"net/url"
	"path/filepath"
	"strings"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/pause"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/register"
	"sluice.internal/sluice.git/routing/rules"
)

// attachPauses connects the node's pauses to its sessions and its fleet. noStateDir is Options.NoStateDir.
func (n *Node) attachPauses(noStateDir error) error {
	stateFile := func(name string) register.Value {
		if n.cfg.StateDir() == "" {
			return pause.NoFile{Err: noStateDir}
		}
		return register.File(filepath.Join(n.cfg.StateDir(), "sluice-"+name))
	}
	name := url.PathEscape(n.cfg.Proxy.InstanceID)
	o := pause.Options{
		Sessions: n.sessions, Fleet: n.fleet, Log: n.log.Audit(),
		Vacate: n.vacateLocally, KeepVacant: n.keepVacant,
		FindDatabase:   func(name string) (bool, string) { return n.routing.Table().FindDatabase(name) },
		FindUser:       func(name string) (bool, string) { return n.routing.Table().FindUser(name) },
		FindServerName: func(name string) (bool, string) { return n.routing.Table().FindServerName(name) },
		DirectoryUse:   func(bucket string) (configs.DirectoryKey, bool) { return n.routing.Table().DirectoryUse(bucket) },
		Explain:        func(who session.Client) (rules.RoutedBy, string) { return n.routing.Table().Explain(who) },
	}
	if n.fleet.Alone() {
		o.Store = stateFile(name + ".pauses")
	} else {
		o.Store = n.fleet.Register("pauses")
		o.Buckets.Shared = n.fleet.Register("bucket-pauses")
		o.MovesStore = n.fleet.Register("moves")
		o.MovesJournal = n.fleet.Register("moves-journal")
		name = url.PathEscape(n.cfg.Gossip.ClusterName) + "-" + name // one fleet's moves must not reach another
		o.List = stateFile(name + ".pause-list")
	}
	o.Copy, o.CopyJournal = stateFile(name+".moves"), stateFile(name+".moves-journal")
	o.Buckets.Node = n.cfg.Proxy.InstanceID
	o.Buckets.File = stateFile(name + ".bucket-pauses")
	o.Buckets.Enforce = n.enforceBucketPauses
	return n.pauses.Attach(o)
}

// keepVacant stops buckets from opening min_idle connections in a database.
func (n *Node) keepVacant(database string) {
	for _, rb := range n.bucketList() {
		if strings.EqualFold(rb.warmDatabase, database) {
			_ = rb.Governor.Tell(bucket.Vacate{Database: database})
		}
	}
}

// pausedBuckets returns the ids of the buckets that this process has paused.
func (n *Node) pausedBuckets() (paused []string) {
	for _, b := range n.bucketList() {
		if b.metrics.Governor.Gauges.Paused.Load() == 1 {
			paused = append(paused, b.ID)
		}
	}
	return paused
}

// publishPausedClients tells the fleet how many clients wait for the end of a pause.
func (n *Node) publishPausedClients() {
	counts := map[string]int{}
	for _, b := range n.bucketList() {
		waiting := b.metrics.Session.PausedWaits()
		if g := &b.metrics.Governor.Gauges; g.Paused.Load() == 1 {
			waiting += g.Waiting.Load()
		}
		if waiting > 0 {
			counts[b.ID] = int(waiting)
		}
	}
	n.fleet.SetPausedClients(counts)
}

// enforceBucketPauses implements pause.BucketOptions.Enforce. It runs at least once a second, so it also repeats a
// message that a governor has not accepted.
func (n *Node) enforceBucketPauses(paused func(pause.BucketName) bool, unconfirmed bool) {
	defer n.publishPausedClients()
	for _, rb := range n.bucketList() {
		want := paused(pause.BucketName{ID: rb.ID, FormerID: rb.FormerID})
		changed := rb.pool.paused.Swap(want) != want
		if changed || want != (rb.metrics.Governor.Gauges.Paused.Load() == 1) {
			_ = rb.Governor.Tell(pauseMessage(want))
		}
		if !changed {
			continue
		}
		n.sessions.HoldLeases(rb.ID, want && unconfirmed)
		if want {
			n.log.Info("bucket paused", "bucket", rb.ID)
		} else {
			n.log.Info("bucket resumed", "bucket", rb.ID)
		}
	}
}

func pauseMessage(paused bool) bucket.Msg {
	if paused {
		return bucket.Pause{}
	}
	return bucket.Resume{}
}
