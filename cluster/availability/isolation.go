package availability

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/sleep"
)

// topicReach asks a node to probe buckets. The request is a JSON array of bucket ids. The reply is
// the JSON string of one whose server has responded, or "" if none has or the node is not ready.
const topicReach = "reach.v1"

const (
	roundInterval = 3 * time.Second
	probeTimeout  = 3 * time.Second
	askTimeout    = probeTimeout + 2*time.Second
	// maxAsked is the number of buckets in one question. Each probe needs a slot.
	maxAsked = 4
)

// Bucket is one of the node's buckets.
type Bucket struct {
	ID       string
	Governor bucket.Ref
	Gauges   *bucket.Gauges
}

func (b Bucket) server() server {
	g := b.Gauges
	return server{bucket: b.ID, paused: g.Paused.Load() != 0, connected: g.Idle.Load()+g.Leased.Load() > 0, failing: g.Failure.Load() != nil}
}

// Isolation finds out whether the node reaches no server while a peer does.
type Isolation struct {
	fleet   *fleet.Fleet
	buckets func() []Bucket
	ready   func() bool
	log     *slog.Logger
	turn    int // rotates the buckets that peers are asked about

	mu       sync.Mutex
	standing standing
	reason   string
}

// NewIsolation returns an Isolation that answers the peers' questions. Call it before f.Start.
func NewIsolation(f *fleet.Fleet, buckets func() []Bucket, ready func() bool, log *slog.Logger) *Isolation {
	i := &Isolation{fleet: f, buckets: buckets, ready: ready, log: log}
	f.Handle(topicReach, fleet.JSONHandler(i.answer))
	return i
}

// Reason describes the node's isolation. It is "" if the node is not isolated.
func (i *Isolation) Reason() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.standing.isolated(time.Now()) {
		return ""
	}
	return i.reason
}

// Run checks the node until ctx ends.
func (i *Isolation) Run(ctx context.Context) {
	for was := ""; sleep.For(ctx, roundInterval); {
		i.check(ctx)
		why := i.Reason()
		switch {
		case was == "" && why != "":
			i.log.Warn("node is cut off from the servers; reporting not ready", "why", why)
		case was != "" && why == "":
			i.log.Info("node no longer reports that it is cut off from the servers")
		}
		was = why
	}
}

func (i *Isolation) suspects() (failing []string, all bool) {
	var servers []server
	for _, b := range i.buckets() {
		servers = append(servers, b.server())
	}
	return suspects(servers)
}

// check asks the peers before it probes the failing buckets. A server that has just returned thus isolates nobody.
func (i *Isolation) check(ctx context.Context) {
	failing, all := i.suspects()
	asked := time.Now()
	i.mu.Lock()
	if !all {
		i.standing.withdraw()
	}
	before := i.standing
	i.mu.Unlock()
	if len(failing) == 0 || before.held(asked) {
		return
	}
	others := 0
	if i.probe(ctx, func(s server) bool {
		if !s.failing {
			others++
		}
		return !s.failing && others <= maxAsked
	}) != "" {
		return // only some servers are down, so the peers need not be troubled
	}
	asked = time.Now()
	peer, id := i.ask(ctx, failing)
	if id == "" {
		return
	}
	// Once isolated, probe only one bucket, and leave the slots of the others to the peers.
	i.probe(ctx, func(s server) bool { return s.bucket == id || !before.isolated(asked) })
	if _, all = i.suspects(); all && ctx.Err() == nil {
		i.mu.Lock()
		defer i.mu.Unlock()
		i.standing.confirm(asked, time.Now())
		i.reason = fmt.Sprintf("this node reaches no server, while node %s reaches bucket %s", peer, id)
	}
}

// ask returns a ready peer and one of the failing buckets that it has just reached, or empty strings.
func (i *Isolation) ask(ctx context.Context, failing []string) (peer, id string) {
	ids := make([]string, min(maxAsked, len(failing)))
	for k := range ids {
		ids[k] = failing[i.turn%len(failing)]
		i.turn++
	}
	question, _ := json.Marshal(ids) // strings always encode
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for r := range i.fleet.CallEach(ctx, topicReach, question) {
		if !r.Self && r.Decode(&id) == nil && slices.Contains(ids, id) {
			return r.Node, id
		}
	}
	return "", ""
}

// answer handles topicReach. It skips servers that this node fails to reach too, so the peers'
// questions cause at most one probe of each server in an outage.
func (i *Isolation) answer(ctx context.Context, ids []string) (id string, _ error) {
	ids = ids[:min(len(ids), maxAsked)]
	if i.ready() {
		id = i.probe(ctx, func(s server) bool { return !s.failing && slices.Contains(ids, s.bucket) })
	}
	return id, nil
}

// probe probes the selected buckets that are not paused. It returns one whose server has responded, or "".
func (i *Isolation) probe(ctx context.Context, selected func(server) bool) string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var first string // guarded by mu
	var probes sync.WaitGroup
	for _, b := range i.buckets() {
		responded := func() {
			i.mu.Lock()
			defer i.mu.Unlock()
			i.standing.reached(time.Now())
			first = cmp.Or(first, b.ID)
		}
		if s := b.server(); !s.paused && selected(s) {
			probes.Go(func() { b.probe(ctx, responded) })
		}
	}
	probes.Wait()
	i.mu.Lock()
	defer i.mu.Unlock()
	return first
}
