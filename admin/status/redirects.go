package status

import (
	"context"
	"time"

	"sluice.internal/sluice.git/routing"
)

// showRedirects runs SHOW REDIRECTS.
func showRedirects(_ context.Context, n *Node, q Query) Table {
	t := NewTable("name", "from_bucket", "to_bucket", "address", "clients:i", "state", "applied_at", "confirmation")
	refused, applied := n.Routing.Redirects()
	for _, r := range refused {
		t.Add(r.Name, r.From, r.To, r.Address, int64(r.Clients), "refused", nil, r.Token())
	}
	for _, r := range applied {
		t.Add(r.Name, r.From, r.To, r.Address, int64(r.Clients), "applied", r.At.UTC().Format(time.RFC3339), nil)
	}
	if len(q.Where) == 0 {
		t.Truncate(q.Rows)
	}
	return t
}

// describeRedirects returns the column redirects of SHOW HEALTH. An applied redirect is not among the problems,
// because an operator may intend it, and scripts then expect the status ok.
func (n *Node) describeRedirects() string {
	refused, recent := n.Routing.Redirects()
	var applied []routing.Redirect
	for _, r := range recent {
		applied = append(applied, r.Redirect)
	}
	return JoinList(append(routing.DescribeRedirects("refused redirect: ", refused), routing.DescribeRedirects("redirect: ", applied)...))
}
