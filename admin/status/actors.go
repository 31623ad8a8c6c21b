package status

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
)

// Actor describes a running actor.
type Actor struct {
	ID       actor.ID      `json:"id"`
	Kind     string        `json:"kind"`
	Queued   int           `json:"queued"`
	Handled  uint64        `json:"handled"`
	Dropped  uint64        `json:"dropped"`
	Restarts int           `json:"restarts"`
	BusyFor  time.Duration `json:"busy_ns"`
	Age      time.Duration `json:"age_ns"`
	Bucket   string        `json:"bucket,omitempty"`
	State    any           `json:"state,omitempty"` // set only if the caller asked for the state
}

func actorOf(i actor.Info) Actor {
	return Actor{
		ID: i.ID, Kind: i.Kind, Queued: i.Queued, Handled: i.Handled, Dropped: i.Dropped,
		Restarts: i.Restarts, BusyFor: i.BusyFor, Age: i.Age,
	}
}

// ErrNoActor means that an actor has stopped or never existed.
var ErrNoActor = errors.New("no such actor")

// Actor returns one actor with its state.
func (n *Node) Actor(ctx context.Context, id actor.ID) (Actor, error) {
	info, ok := n.Sessions.System.Look(id)
	if !ok {
		return Actor{}, ErrNoActor
	}
	state, err := n.Sessions.System.Inspect(ctx, id)
	if err != nil && !errors.Is(err, actor.ErrNotInspectable) {
		return Actor{}, err
	}
	if s, ok := state.(session.Info); ok {
		state = n.explainWaits(ctx, []session.Info{s})[0]
	}
	a := actorOf(info)
	a.Bucket, a.State = bucketOf(state), state
	return a, nil
}

// ActorQuery selects actors.
type ActorQuery struct {
	Kind, Bucket string
	Order        string // a sort order listed in errOrder; "" means id
	Limit        int
	State        bool // include each actor's state
}

// errOrder is the error for an unknown sort order.
var errOrder = errors.New("sort must be id, queued, handled, dropped, busy or age; sessions can also be sorted by wait or pinned")

// sessionOrders are the sort orders that apply only to sessions.
var sessionOrders = map[string]session.Order{"wait": session.ByWait, "pinned": session.ByPinned}

// orders are the sort orders for all actors.
var orders = map[string]func(a, b actor.Info) int{
	"id":      func(a, b actor.Info) int { return cmp.Compare(a.ID, b.ID) },
	"queued":  func(a, b actor.Info) int { return cmp.Compare(b.Queued, a.Queued) },
	"handled": func(a, b actor.Info) int { return cmp.Compare(b.Handled, a.Handled) },
	"dropped": func(a, b actor.Info) int { return cmp.Compare(b.Dropped, a.Dropped) },
	"busy":    func(a, b actor.Info) int { return cmp.Compare(b.BusyFor, a.BusyFor) },
	"age":     func(a, b actor.Info) int { return cmp.Compare(b.Age, a.Age) },
}

// Actors returns the first actors of a kind, and how many more there are. It holds at most
// q.Limit of them in memory.
func (n *Node) Actors(ctx context.Context, q ActorQuery) (found []Actor, left int, err error) {
	n.scanMu.Lock() // run one scan at a time, however many users are viewing
	defer n.scanMu.Unlock()
	if by, ok := sessionOrders[q.Order]; ok && q.Kind == "session" {
		found, left = n.sessions(ctx, q, by)
		return found, left, nil
	}
	by, ok := orders[cmp.Or(q.Order, "id")]
	if !ok {
		return nil, 0, errOrder
	}
	var first []actor.Info
	all := 0
	n.Sessions.System.Each(func(i actor.Info) bool {
		if i.Kind != q.Kind || q.Bucket != "" && n.bucketOfActor(ctx, q, i) != q.Bucket {
			return ctx.Err() == nil
		}
		all++
		at, _ := slices.BinarySearchFunc(first, i, by)
		if at == q.Limit {
			return true
		}
		first = slices.Insert(first[:min(len(first), q.Limit-1)], at, i)
		return true
	})
	for _, i := range first {
		a := actorOf(i)
		a.Bucket = n.bucketOfActor(ctx, q, i)
		if q.State {
			s, err := n.Sessions.System.Inspect(ctx, i.ID)
			if err != nil && !errors.Is(err, actor.ErrNotInspectable) {
				continue // the actor has stopped, or is too busy to reply
			}
			a.State = s
		}
		found = append(found, a)
	}
	return found, all - len(first), nil
}

// bucketOfActor returns the id of the bucket that an actor belongs to, or "". Sessions are looked up
// directly, because there may be too many to send each a message. Any other actor is asked for its
// state, but only if q filters by bucket or requests states.
func (n *Node) bucketOfActor(ctx context.Context, q ActorQuery, i actor.Info) string {
	if q.Kind == "session" {
		s, _ := n.Sessions.Look(i.ID)
		return s.Bucket
	}
	if q.Bucket == "" && !q.State {
		return ""
	}
	s, err := n.Sessions.System.Inspect(ctx, i.ID)
	if err != nil {
		return ""
	}
	return bucketOf(s)
}

func (n *Node) sessions(ctx context.Context, q ActorQuery, by session.Order) (list []Actor, left int) {
	found, all := n.Sessions.Find(q.Bucket, by, q.Limit, nil)
	for _, s := range n.explainWaits(ctx, found) {
		i, ok := n.Sessions.System.Look(s.ID)
		if !ok {
			continue // the session has ended in the meantime
		}
		a := actorOf(i)
		a.Bucket = s.Bucket
		if q.State {
			a.State = s
		}
		list = append(list, a)
	}
	return list, all - len(found)
}

// bucketOf returns the bucket named in an actor's state.
func bucketOf(state any) string {
	switch s := state.(type) {
	case bucket.Info:
		return s.Bucket
	case interface{ BucketID() string }:
		return s.BucketID()
	}
	return ""
}
