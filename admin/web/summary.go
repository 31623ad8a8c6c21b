package web

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/admin/status"
)

const (
	interimAfter = 500 * time.Millisecond // how long a slow node may delay the others' answers to one query

	listedBuckets = 3    // the number of buckets whose holders are listed
	holderRows    = 100  // the rows of each such list
	allHolderRows = 1000 // the rows of a bucket that is requested with all=1
)

// fleetState is a line of /debug/status.
type fleetState struct {
	fleetsummary.Snapshot
	HolderLists  []fleetsummary.HolderList `json:"holder_lists"`  // for all buckets, but only some have connections
	PartialNodes []string                  `json:"partial_nodes"` // the nodes whose connections HolderLists may lack
	ProblemTexts []string                  `json:"problem_texts"`
	AdviceTexts  []string                  `json:"advice_texts"`
	Answers      []status.NodeAnswer       `json:"answers"`
	Complete     bool                      `json:"complete"` // false in the interim line that is sent while a node is slow
}

// viewer holds the nodes' latest answers to one user with one role. Nodes may refuse some users.
type viewer struct{ summaries, backends answerCache }

// summary serves /debug/status: it sends the fleet's state as one line of JSON. Like sluice status, it first asks all
// nodes for their summaries, and then for all connections of the buckets that matter. If a node is slow, it sends a
// provisional line first, with that node's previous answers.
func (p *Pages) summary(w http.ResponseWriter, r *http.Request) {
	c, q := callerOf(r), r.URL.Query()
	listed := q["bucket"]
	if len(listed) > listedBuckets {
		http.Error(w, fmt.Sprintf("at most %d buckets can be listed", listedBuckets), http.StatusBadRequest)
		return
	}
	stored, _ := p.viewers.LoadOrStore([2]string{c.name, c.role}, new(viewer))
	v, _ := stored.(*viewer)
	summaries := p.ask(r.Context(), c, status.PageQuery{}, &v.summaries)
	complete := summaries.await(interimAfter)
	first := fleetsummary.Summarize(p.responsesOf(summaries.answers()), time.Now())
	if listed == nil {
		listed = busiest(first)
	}
	var needed []string
	blocked := first.BlockedBuckets()
	for _, b := range first.Buckets {
		if slices.Contains(listed, b.ID) || slices.Contains(blocked, b.ID) {
			needed = append(needed, b.ID)
		}
	}
	backends := noRound()
	if len(needed) > 0 {
		backends = p.ask(r.Context(), c, status.PageQuery{Buckets: needed}, &v.backends)
	}
	complete = backends.await(interimAfter) && complete
	state := func(complete bool) fleetState {
		s := p.stateOf(summaries.answers(), backends.answers(), needed)
		s.Complete = complete
		shortenHolderLists(s.HolderLists, listed, q.Get("all") == "1")
		return s
	}
	send := streamJSON(w)
	if !complete {
		send(state(false))
		<-summaries.done
		<-backends.done
	}
	send(state(true))
}

// ask sends a query to all nodes.
func (p *Pages) ask(ctx context.Context, c caller, q status.PageQuery, cache *answerCache) *round {
	return startRound(ctx, p.AskNodes(ctx, c.name, c.role, q), cache)
}

func (p *Pages) responsesOf(summaries []status.NodeAnswer) fleetsummary.Responses {
	rows := fleetsummary.Responses{Asked: p.Node.Name()}
	for _, a := range summaries {
		rows.Add(a)
	}
	return rows
}

// stateOf combines the nodes' answers. It uses only the backends of the needed buckets, because an earlier answer has
// a part of the others.
func (p *Pages) stateOf(summaries, backends []status.NodeAnswer, needed []string) fleetState {
	rows := p.responsesOf(summaries)
	partial := []string{}
	for _, a := range backends {
		if !rows.AddBackends(a) {
			partial = append(partial, a.Node)
		}
	}
	rows.Backends = slices.DeleteFunc(rows.Backends, func(r status.Row) bool { return !slices.Contains(needed, r["bucket"]) })
	s := fleetsummary.Summarize(rows, time.Now())
	return fleetState{
		Snapshot: s, HolderLists: s.HolderLists(rows.Backends), PartialNodes: slices.Compact(partial),
		ProblemTexts: s.ProblemTexts(), AdviceTexts: s.AdviceTexts(), Answers: summaries,
	}
}

// busiest returns the buckets whose holders are listed by default.
func busiest(s fleetsummary.Snapshot) (ids []string) {
	for _, l := range s.HolderLists(nil) {
		if l.InUse > 0 && len(ids) < listedBuckets {
			ids = append(ids, l.Bucket)
		}
	}
	return ids
}

// shortenHolderLists keeps the connections of the listed buckets. Unless all is true, it keeps only those in use.
func shortenHolderLists(lists []fleetsummary.HolderList, listed []string, all bool) {
	for i := range lists {
		l := &lists[i]
		firstIdle := slices.IndexFunc(l.Connections, func(c fleetsummary.Connection) bool { return !c.InUse })
		switch {
		case !slices.Contains(listed, l.Bucket):
			l.Totals, l.Connections = nil, nil
		case all:
			l.Shorten(allHolderRows)
		case firstIdle >= 0:
			l.Shorten(min(firstIdle, holderRows))
		default:
			l.Shorten(holderRows)
		}
	}
}
