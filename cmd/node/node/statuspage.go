package node

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"time"

	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

// pageTopic is the topic of the calls between nodes for the status page. It includes the
// version of their JSON format.
const pageTopic = "page/1"

const (
	pageResponseTimeout = 5 * time.Second // timeout for another node's response
	pageInspectTimeout  = time.Second     // timeout for a node's queries to its actors and the ledger
)

type pageRequest struct {
	Caller console.Caller `json:"caller"`
	status.PageQuery
}

// askNodes yields each node's answer as it arrives.
func (n *Node) askNodes(ctx context.Context, who, role string, q status.PageQuery) iter.Seq[status.NodeAnswer] {
	return func(yield func(status.NodeAnswer) bool) {
		ctx, cancel := context.WithTimeout(ctx, pageResponseTimeout)
		defer cancel()
		payload, _ := json.Marshal(pageRequest{console.NewCaller(n.config().Admin, who, role), q}) // encoding plain values cannot fail
		for r := range n.fleet.CallEach(ctx, pageTopic, payload) {
			a := status.NodeAnswer{Node: r.Node, Process: string(r.Process)}
			switch {
			case r.Err != nil:
				a.Error = r.Err.Error()
			case !json.Valid(r.Reply):
				a.Error = "invalid response"
			default:
				a.Data = r.Reply
			}
			if !yield(a) {
				return
			}
		}
	}
}

func (n *Node) servePage(ctx context.Context, r pageRequest) (any, error) {
	if !r.Caller.Has(n.config().Admin, configs.RoleStats) {
		return nil, errors.New("permission denied: the user or token does not have the role stats on this node")
	}
	// The overview is cached for all viewers, so a viewer who disconnects must not cancel it.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pageInspectTimeout)
	defer cancel()
	if len(r.Buckets) > 0 {
		return n.status.BackendsOf(ctx, r.Buckets), nil
	}
	if r.Search == nil {
		return n.status.Summary(ctx), nil
	}
	if err := r.Search.Check(); err != nil {
		return nil, err
	}
	return n.status.Search(ctx, *r.Search), nil
}
