package status

import (
	"context"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/pause"
)

// Name identifies the bucket in its pauses.
func (b Bucket) Name() pause.BucketName { return pause.BucketName{ID: b.ID, FormerID: b.FormerID} }

func showPauses(_ context.Context, n *Node, _ Query) Table {
	t := NewTable("kind", "name", "paused_by", "since", "active:i", "waiting:i", "holding:i", "problem", "unbuffered:i", "clients:i")
	all := n.Pauses.List()
	pauses := make([]session.Pause, len(all))
	for i, p := range all {
		pauses[i] = session.Pause{Kind: p.Kind, Name: p.Name}
	}
	selected := n.Sessions.CountSelected(pauses)
	for i, clients := range n.Sessions.CountPaused(pauses) {
		p := all[i]
		t.Add(string(p.Kind), p.Name, p.By, p.Since.Format(time.RFC3339), clients.Active, clients.Waiting, clients.Holding, p.Problem, clients.Unbuffered, selected[pauses[i]])
	}
	return t
}

func showMoves(_ context.Context, n *Node, q Query) Table {
	t := NewTable("database", "user", "bucket", "version:i", "moved_by", "moved_at", "routed_to", "problem", "server_name")
	for _, m := range n.Pauses.Moves() {
		if q.Bucket != "" && m.Bucket != q.Bucket {
			continue
		}
		who := session.LoginOf(m.Pause)
		t.Add(who.Database, who.User, m.Bucket, m.Version, m.By, m.At.Format(time.RFC3339), m.Routed, m.Problem, who.Server)
	}
	t.keep(q.Where)
	t.Truncate(q.Rows)
	return t
}
