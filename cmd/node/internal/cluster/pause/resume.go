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

// Resume ends a pause on all nodes, and returns each node's result. If the tenant has moved, it also
// records the new bucket. It returns no results if there is no such pause.
//
// In a fleet, Resume works even if the store is down. Every node already has the pause, and learns the
// new bucket in the same step that ends the pause. If the RESUME is lost, the tenant merely stays
// paused.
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
	// A tenant's RESUME gets its pause's serial number plus one. However late it arrives, it cannot
	// end a newer pause.
	//
	// Any other RESUME gets a new, highest number, so that it is kept longest: ended pauses are
	// dropped lowest number first. Unlike a tenant's RESUME, it leaves no move that shows that the
	// pause has ended.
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

// formerLocations returns the new value of Home.Left: the ids and addresses of all buckets that a
// tenant has left. It combines the tenant's previous record (was) with the bucket that the tenant is
// leaving (from). It omits the destination (home), because a tenant can move back.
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

// checkClients returns an error if a connected client on any node would not follow the tenant to its
// new bucket, for example because of a route for its application. Recording the move would quarantine
// that client. FORCE skips the check.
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

// mayHaveMoved reports whether RESUME should record the tenant's bucket. For a database, it returns
// true unless the database has certainly stayed where it was. For a user, it needs TO or a known
// change of bucket. A tenant without a record can later be remapped without being quarantined.
func (o ResumeCommand) mayHaveMoved(pause entry, home session.Home) bool {
	if o.Kind == session.PauseUser { // most users are not routed by their name
		return o.To != "" || pause.From != "" && pause.From != home.Bucket
	}
	return o.To != "" || o.Force || pause.From != home.Bucket
}

// mappingChanged reports whether the tenant is routed to a different bucket now (home) than when the
// pause began. It returns false if either bucket is unknown. Only a change during the pause is
// evidence of a move. A mapping that disagreed with the record even before the pause may simply be
// outdated.
func mappingChanged(home session.Home, pause entry) bool {
	return pause.From != "" && home.Bucket != "" && home.Bucket != pause.From
}

// destination returns the bucket on which RESUME lets the tenant continue. Normally that is the bucket
// in this node's mapping, and all nodes must respond and agree. With FORCE, other nodes may be
// unresponsive. They may also disagree, if this node's mapping changed during the pause. With both
// FORCE and TO, the operator's bucket is used without asking any node.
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
