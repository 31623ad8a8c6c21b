package pause

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
)

// The topics of calls between nodes.
const (
	topicExchange  = "pause.state.v2"
	topicPauseList = "pause.quiesce.v2"
	topicRoutes    = "pause.routes.v1"
	topicLogins    = "pause.logins.v1"
	topicProgress  = "pause.progress.v1"
)

// replyTimeout is how long a node may take to respond, in addition to any wait for transactions.
const replyTimeout = 5 * time.Second

func (p *Pauses) call(ctx context.Context, within time.Duration, topic string, request any) []fleet.Result {
	return fleet.CallFunc(p.o.Fleet.CallAll).JSON(ctx, within, topic, request)
}

// decodeList decodes a reply that has n items. On an error, it returns n zero values.
func decodeList[T any](r fleet.Result, n int) (items []T, err error) {
	if err = r.Decode(&items); err == nil && len(items) != n {
		err = errIncompleteReply
	}
	if err != nil {
		items = make([]T, n)
	}
	return items, err
}

// exchangeRequest is what exchange sends to every node. Record has all of the sender's pauses, but
// only its new moves. About names the tenant, if any, whose quarantine the reply should report.
type exchangeRequest struct {
	Record encodedRecord `json:"record"`
	Digest uint64        `json:"digest"` // hash of all the caller's moves
	About  session.Pause `json:"about,omitzero"`
	// Page limits the moves in the reply.
	Page pageRequest `json:"page"`
	// Buckets has the orders about buckets.
	Buckets bucketOrders `json:"buckets,omitempty"`
}

// pageRequest asks for the moves in the leaves of the hash tree that differ from the caller's. Outline has the
// digests of the caller's leaves, and From is the first leaf to compare.
type pageRequest struct {
	Outline []byte `json:"outline"`
	From    int    `json:"from"`
}

// maxPage is about how many moves a reply to a pageRequest has.
const maxPage = 20_000

// exchangeReply is a node's answer to an exchangeRequest. Record has the node's pauses. It has the
// node's moves too, but only if they differ from the sender's. Current is true if the node knows that
// it is up to date.
type exchangeReply struct {
	Record  encodedRecord `json:"record"`
	Current bool          `json:"current"`
	// Next is the pageRequest.From with which to get more moves, or 0 if there are none.
	Next int `json:"next,omitempty"`
	// Why the node quarantines the tenant in exchangeRequest.About, if that tenant is not paused.
	Held    string       `json:"held,omitempty"`
	Buckets bucketOrders `json:"buckets,omitempty"` // as in exchangeRequest
	// ServerNames is always true, because 0.20.0 pauses no server name without it.
	ServerNames bool `json:"server_names,omitempty"`
}

func (p *Pauses) handleExchange(ctx context.Context, request exchangeRequest) (exchangeReply, error) {
	news, err := request.Record.decode()
	if err != nil {
		return exchangeReply{}, err
	}
	reply := exchangeReply{Current: p.isCurrent(), ServerNames: true}
	r := p.adopt(ctx, news)
	reply.Buckets = p.mergeBuckets(request.Buckets)
	if home, moved := r.moves.home(request.About); moved {
		reply.Held = p.o.Sessions.Routing.Load().Misroutes(request.About, home)
	}
	if r.moves.digest == request.Digest {
		r.moves = moves{}
	} else {
		r.moves, reply.Next = r.moves.page(request.Page.Outline, request.Page.From, cmp.Or(p.o.pageLimit, maxPage))
	}
	reply.Record = r.encoded()
	return reply, nil
}

// exchangeResults holds the call results of an exchange, and the decoded reply for each at the same index.
type exchangeResults struct {
	about   []session.Pause
	results []fleet.Result
	replies []exchangeReply
}

// exchange sends this node's pauses and the given moves to all nodes, and merges their replies. about has the names
// in the operator's command, if any.
func (p *Pauses) exchange(ctx context.Context, within time.Duration, about []session.Pause, news ...move) exchangeResults {
	a := p.exchangePage(ctx, within, about, 0, news)
	for from := a.nextPage(0); from > 0; from = a.nextPage(from) {
		more := p.exchangePage(ctx, within, nil, from, nil)
		for i, r := range a.results {
			if r.Err != nil || a.replies[i].Next < from {
				continue
			}
			if j := slices.IndexFunc(more.results, func(o fleet.Result) bool { return o.Process == r.Process }); j >= 0 {
				a.results[i].Err, a.replies[i].Next = more.results[j].Err, more.replies[j].Next
			} else {
				a.results[i].Err = errIncompleteReply
			}
		}
	}
	return a
}

// nextPage returns the first page after the given one that some node has yet to send, or 0.
func (a exchangeResults) nextPage(after int) (next int) {
	for i, r := range a.replies {
		if a.results[i].Err == nil && r.Next > after && r.Next < leafCount && (next == 0 || r.Next < next) {
			next = r.Next
		}
	}
	return next
}

func (p *Pauses) exchangePage(ctx context.Context, within time.Duration, about []session.Pause, from int, news []move) exchangeResults {
	own, only := p.snapshot(), session.Pause{}
	if len(about) == 1 {
		only = about[0]
	}
	request := exchangeRequest{
		Record: record{own.pauses, moves{}.with(news...)}.encoded(), Digest: own.moves.digest, About: only,
		Page: pageRequest{own.moves.outline(), from}, Buckets: p.bucketSnapshot(),
	}
	results := p.call(ctx, within, topicExchange, request)
	a := exchangeResults{about, results, make([]exchangeReply, len(results))}
	for i, r := range results {
		err := r.Decode(&a.replies[i])
		if err == nil {
			var theirs record
			if theirs, err = a.replies[i].Record.decode(); err == nil {
				p.adopt(ctx, theirs)
				p.mergeBuckets(a.replies[i].Buckets)
			}
		}
		results[i].Err = err
	}
	return a
}

// peerCounts counts the other nodes by their result in an exchange.
type peerCounts struct {
	current      int // nodes that responded, and are up to date
	outdated     int // nodes that responded, but may be outdated
	unsupported  int // nodes that are too old or untrusted, and so cannot have confirmed a pause
	unresponsive int
}

func (a exchangeResults) peers() (n peerCounts) {
	for i, r := range a.results {
		switch {
		case r.Self:
		case errors.Is(r.Err, fleet.ErrOlderVersion), errors.Is(r.Err, fleet.ErrUntrusted):
			n.unsupported++
		case errors.Is(r.Err, fleet.ErrNodesUnknown):
		case r.Err != nil:
			n.unresponsive++
		case a.replies[i].Current:
			n.current++
		default:
			n.outdated++
		}
	}
	return n
}
