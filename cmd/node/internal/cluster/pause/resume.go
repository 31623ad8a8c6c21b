package pause

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/fleet"
)

// ResumeCommand is a RESUME command.
type ResumeCommand struct {
	session.Pause
	By    string
	To    string // the tenant's new bucket; if empty, the mapping decides
	Force bool   // resume even if nodes are unresponsive or route the tenant elsewhere; they then block its requests
}

// Resume ends a pause on all nodes, and records the bucket of a tenant that has moved. It returns no
// nodes if there is no such pause.
//
// A fleet does not need its store for this. The pause is on all nodes, and on each it ends only
// together with the move, so a RESUME that is lost leaves the tenant paused.
func (p *Pauses) Resume(ctx context.Context, o ResumeCommand) ([]NodeResult, error) {
	storeErr := p.update(ctx, record{})
	if storeErr != nil && p.o.Fleet.Alone() {
		return nil, fmt.Errorf("the stored pauses could not be read: %w", storeErr)
	}
	a := p.exchange(ctx, storeTimeout, o.Pause)
	if silent := fleet.Failures(a.results); silent != "" && !p.isCurrent() {
		return nil, fmt.Errorf("nothing was changed, because this node may not know all pauses: %s. Use another node", silent)
	}
	r := p.snapshot()
	last, known := r.pauses.find(o.Pause)
	if !known || last.Resumed {
		return handleRepeatedResume(o, r, a, known)
	}
	// A tenant's RESUME gets the pause's serial number plus one, so it ends only this pause, however late
	// it arrives. Other kinds of pause get a new, highest number: the oldest entries are dropped first,
	// and they have no move record to take the entry's place.
	end := entry{Pause: last.Pause, Serial: last.Serial + 1, By: o.By, At: time.Now().UTC(), Resumed: true}
	if !isTenant(o.Pause) {
		end.Serial = r.nextSerial(o.Pause, end.At.UnixMilli())
	}
	home, err := p.destination(ctx, o, last)
	if err != nil {
		return nil, fmt.Errorf("nothing was changed, because writes could be split: %w", err)
	}
	var news []move
	if isTenant(o.Pause) {
		was, recorded := r.moves.home(o.Pause)
		if why := p.o.Sessions.Routing.Load().Misroutes(o.Pause, was); recorded && why != "" && o.To == "" && !mappingChanged(home, last) {
			return nil, fmt.Errorf("nothing was changed, because the mapping may be outdated: %s. Correct the mapping and reload, or add TO and the bucket that has the data now", why)
		}
		if recorded || o.mayHaveMoved(last, home) {
			end.Home = home
			end.Left = formerLocations(p.o.Sessions.Routing.Load(), was, last.From, home)
			if err := p.checkClients(ctx, o, end.Home); err != nil {
				return nil, err
			}
		}
		news = append(news, end.move())
	}
	order := record{state{end}, moves{}.with(news...)}
	if storeErr == nil {
		if err := p.update(ctx, order); err != nil && p.o.Fleet.Alone() {
			return nil, fmt.Errorf("the end of the pause could not be stored: %w", err)
		}
	}
	p.adopt(ctx, order)
	return p.exchange(ctx, replyTimeout, o.Pause, news...).nodes(home.Bucket, end.Bucket != ""), nil
}

// formerLocations computes Home.Left, the buckets and servers that a tenant has left. The last three
// arguments are the tenant's previous record, the bucket it is leaving, and its destination.
func formerLocations(routing *session.Routing, was session.Home, from string, home session.Home) string {
	if home.Bucket == "" {
		return ""
	}
	names := []string{was.Left, was.Bucket, was.Server, from}
	if b := routing.Buckets[from]; b != nil {
		names = append(names, b.Server)
	}
	names = slices.DeleteFunc(strings.Fields(strings.ToLower(strings.Join(names, " "))), func(name string) bool {
		return strings.EqualFold(name, home.Bucket) || name == home.Server
	})
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}

// checkClients returns an error if the record of a move would quarantine a connected client.
func (p *Pauses) checkClients(ctx context.Context, o ResumeCommand, home session.Home) error {
	if o.Force || home.Bucket == "" {
		return nil
	}
	replies, _ := p.routes(ctx, o.Pause, nil) // ignore unresponsive nodes, which still quarantine their own clients
	for _, r := range replies {
		for _, who := range r.Logins {
			if why := p.o.Sessions.Routing.Load().Strands(who, o.Pause, home); why != "" {
				return fmt.Errorf("nothing was changed, because a client would stay behind: %s. Change or omit the bucket of its route and reload, with --confirm if asked, or add FORCE to hold only such clients", why)
			}
		}
	}
	return nil
}

// mayHaveMoved reports whether the tenant may have moved during the pause. A move is recorded unless the
// tenant certainly stayed; without a record, its mapping remains free to change.
func (o ResumeCommand) mayHaveMoved(pause entry, home session.Home) bool {
	if o.Kind == session.PauseUser { // most users are not routed by their name
		return o.To != "" || pause.From != "" && pause.From != home.Bucket
	}
	return o.To != "" || o.Force || pause.From != home.Bucket
}

// mappingChanged reports whether the mapping has certainly changed to another bucket during a pause. Only
// such a change proves a move: a mapping that already differed from the record before the pause may just
// be outdated.
func mappingChanged(home session.Home, pause entry) bool {
	return pause.From != "" && home.Bucket != "" && home.Bucket != pause.From
}

// destination compares the mappings of the nodes, and returns where the tenant is now.
func (p *Pauses) destination(ctx context.Context, o ResumeCommand, pause entry) (session.Home, error) {
	routing := p.o.Sessions.Routing.Load()
	home := routing.HomeOf(o.Pause)
	if o.Force && o.To != "" {
		for _, b := range routing.Buckets {
			if strings.EqualFold(b.ID, o.To) {
				return session.Home{Bucket: b.ID, Server: b.Server}, nil
			}
		}
		return home, fmt.Errorf("this node has no bucket %s", o.To)
	}
	if o.Force && !isTenant(o.Pause) {
		return home, nil
	}
	s := p.survey(ctx, o.Pause, !o.Force)
	if s.unresponsive != "" && !o.Force {
		return home, fmt.Errorf("the mapping of some nodes is unknown: %s. Wait for these nodes, or add FORCE", s.unresponsive)
	}
	if p.o.Sessions.Routing.Load().HomeOf(o.Pause) != home {
		return home, errors.New("the mapping of this node has just changed. Repeat the command")
	}
	switch err := s.disagreement(); {
	case err != nil && !o.Force:
		return home, fmt.Errorf("%w. Reload these nodes, or add FORCE", err)
	case err != nil && !mappingChanged(home, pause):
		return home, fmt.Errorf("%w. Name the bucket that has the data now: add TO bucket before FORCE", err)
	case o.To != "" && !strings.EqualFold(o.To, home.Bucket):
		return home, fmt.Errorf("all nodes route it to %s. Change the mapping, and run FLEET RELOAD", describeBucket(home.Bucket))
	}
	return home, nil
}

// handleRepeatedResume handles a RESUME for which no pause is in force. It never changes a record: a
// script that repeats the command must not approve an outdated mapping.
func handleRepeatedResume(o ResumeCommand, r record, a exchangeResults, known bool) ([]NodeResult, error) {
	home, recorded := r.moves.home(o.Pause)
	if o.To != "" && !strings.EqualFold(o.To, home.Bucket) {
		return nil, fmt.Errorf("it is not paused, and no move to bucket %s is recorded; run PAUSE first", o.To)
	}
	if !known && !recorded {
		return nil, nil
	}
	nodes := a.nodes(home.Bucket, recorded)
	for _, n := range nodes {
		if n.Held != "" {
			return nil, fmt.Errorf("it is not paused, but held on %s: %s. Correct the mapping and reload, or run FORGET MOVE if the record is wrong", n.Name, n.Held)
		}
	}
	return nodes, nil
}

func (a exchangeResults) nodes(bucket string, recorded bool) (nodes []NodeResult) {
	for i, r := range a.results {
		nodes = append(nodes, NodeResult{Name: r.Node, Bucket: bucket, Recorded: recorded, Held: a.replies[i].Held, Err: r.Err})
	}
	return nodes
}

// Forget clears the record of a tenant's move on all nodes, or all records if tenant is nil. It
// returns how many it has cleared.
func (p *Pauses) Forget(ctx context.Context, tenant *session.Pause, by string) (int, error) {
	if err := p.update(ctx, record{}); err != nil {
		return 0, fmt.Errorf("the stored moves could not be read: %w", err)
	}
	var cleared []move
	now := time.Now().UTC()
	for key, m := range p.snapshot().moves.byTenant {
		if m.Bucket != "" && (tenant == nil || key == tenant.Key()) {
			cleared = append(cleared, move{Pause: m.Pause, Version: m.Version, By: by, At: now})
		}
	}
	if err := p.update(ctx, record{moves: moves{}.with(cleared...)}); err != nil {
		return 0, fmt.Errorf("the change could not be stored: %w", err)
	}
	if len(cleared) <= MaxPauses { // a longer list might not fit into a call, so nodes read it from the store instead
		p.exchange(ctx, storeTimeout, session.Pause{}, cleared...)
	}
	return len(cleared), nil
}
