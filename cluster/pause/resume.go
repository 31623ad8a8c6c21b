package pause

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
)

// ResumeCommand is a RESUME command.
type ResumeCommand struct {
	Names []session.Pause // 1 to MaxPauses, all of one kind
	By    string
	To    string // the tenants' new bucket; if empty, the mapping decides
	Force bool   // resume even if nodes are unresponsive or route a tenant elsewhere; they then block its requests
}

// Resume ends pauses on all nodes, as one change. It also records the new bucket of each tenant that has
// moved. It returns an outcome for each distinct name, and each name succeeds or fails on its own. An
// outcome has no nodes if there is no such pause.
//
// In a fleet, Resume works even if the store is down. Every node already has the pause, and learns the
// new bucket in the same step that ends the pause. If the RESUME is lost, the tenant merely stays
// paused.
func (p *Pauses) Resume(ctx context.Context, c ResumeCommand) []Outcome {
	b := newBatch(c.Names)
	b.fail(p.endPauses(ctx, c, b))
	return b.outcomes(p.snapshot())
}

// endPauses fills in the outcomes. Its error applies to all that have not failed.
func (p *Pauses) endPauses(ctx context.Context, c ResumeCommand, b batch) error {
	storeErr := p.update(ctx, record{})
	if storeErr != nil && p.o.Fleet.Alone() {
		return fmt.Errorf("the stored pauses could not be read: %w", storeErr)
	}
	a := p.exchange(ctx, storeTimeout, b.pauses())
	if ctx.Err() != nil {
		return errInterrupted
	}
	if silent := fleet.Failures(a.results); silent != "" && !p.isCurrent() {
		return fmt.Errorf("nothing was changed, because this node may not know all pauses: %s. Use another node", silent)
	}
	r := p.snapshot()
	entries := r.pauses.byKey()
	inForce := func(o *Outcome) bool { e, known := entries[o.Key()]; return known && !e.Resumed }
	p.repeatResume(ctx, c, b.only(func(o *Outcome) bool { return !inForce(o) }), r, a)
	if b = b.only(inForce); len(b) == 0 {
		return nil
	}

	plan := resumePlan{ResumeCommand: c, record: r, before: p.o.Sessions.Routing.Load(), now: time.Now().UTC()}
	switch tenants := isTenant(b[0].Pause); {
	case tenants && !c.Force:
		plan.survey = p.surveyMoves(ctx, b.pauses())
	case !c.Force, tenants && c.To == "":
		plan.survey = p.survey(ctx, b.pauses(), !c.Force)
	}
	var unfinished map[session.Pause]string
	if !c.Force && plan.survey.unresponsive == "" {
		unfinished = p.findUnfinished(ctx, b.only(func(o *Outcome) bool {
			return plan.changesServer(entries[o.Key()]) || plan.survey.progress[o.Pause].changesServer(plan.before)
		}).pauses())
	}
	if ctx.Err() != nil {
		b.fail(errInterrupted)
		return nil
	}
	plan.routing = p.o.Sessions.Routing.Load()
	var ends state
	var news []move
	var homes []session.Home
	for _, o := range b {
		o.Warning = plan.survey.progress[o.Pause].removalWarning()
		end, home, err := p.endTenant(&plan, o, entries[o.Key()])
		if why := unfinished[o.Pause]; why != "" && err == nil {
			o.Warning, err = c.judgeUnfinished(why)
		}
		o.Err = err
		if err != nil {
			continue
		}
		if ends, homes = append(ends, end), append(homes, home); isTenant(o.Pause) {
			news = append(news, end.move())
		}
	}
	if b = b.pending(); len(b) == 0 {
		return nil
	}

	ctx = context.WithoutCancel(ctx) // from here on, an interruption would only delay some nodes
	order := record{ends, moves{}.with(news...)}
	if storeErr == nil {
		if err := p.update(ctx, order); err != nil && p.o.Fleet.Alone() {
			b.fail(fmt.Errorf("the end of the pause could not be stored: %w", err))
			return nil
		}
	}
	p.adopt(ctx, order)
	a = p.exchange(ctx, replyTimeout, b.pauses(), news...)
	for i, o := range b {
		o.Nodes = a.nodes(homes[i].Bucket, ends[i].Bucket != "")
	}
	if c.Force { // without FORCE, all nodes have just agreed on the routing, so none quarantines a tenant
		p.findQuarantines(ctx, b, a)
	}
	return nil
}

// resumePlan holds the inputs for deciding whether a pause may end.
type resumePlan struct {
	ResumeCommand
	record          record
	survey          survey
	before, routing *session.Routing // this node's routing before and after the survey
	now             time.Time
}

// end returns the entry that ends a pause, and the bucket on which its clients continue. name is
// the pause as the command spells it.
func (c *resumePlan) end(name session.Pause, pause entry) (end entry, home session.Home, err error) {
	if home, err = c.destination(name, pause); err != nil {
		return end, home, fmt.Errorf("nothing was changed, because writes could be split: %w", err)
	}
	// A tenant's RESUME gets its pause's serial number plus one. However late it arrives, it cannot
	// end a newer pause.
	//
	// Any other RESUME gets a new, highest number, so that it is kept longest: ended pauses are
	// dropped lowest number first. Unlike a tenant's RESUME, it leaves no move that shows that the
	// pause has ended.
	end = entry{Pause: pause.Pause, Serial: pause.Serial + 1, By: c.By, At: c.now, Resumed: true}
	if !isTenant(pause.Pause) {
		end.Serial = c.record.nextSerial(pause.Pause, c.now.UnixMilli())
		return end, home, nil
	}
	was, recorded := c.record.moves.home(pause.Pause)
	if why := c.routing.Misroutes(name, was); recorded && why != "" && c.To == "" && !mappingChanged(home, pause) {
		return end, home, fmt.Errorf("nothing was changed, because the mapping may be outdated: %s. Correct the mapping and reload, or add TO and the bucket that has the data now", why)
	}
	if recorded || c.mayHaveMoved(pause, home) {
		end.Home = home
		end.Left = formerLocations(c.routing, was, pause.From, home)
		err = c.checkClients(name, end.Home)
	}
	return end, home, err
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
// that client. With FORCE, the survey has no clients.
func (c *resumePlan) checkClients(tenant session.Pause, home session.Home) error {
	for _, who := range c.survey.clients[tenant] {
		if why := c.routing.Strands(who, tenant, home); why != "" {
			return fmt.Errorf("nothing was changed, because a client would stay behind: %s. Change or omit the bucket of its route and reload, with --confirm if asked, or add FORCE to hold only such clients", why)
		}
	}
	return nil
}

// mayHaveMoved reports whether RESUME should record the tenant's bucket. For a database, it returns
// true unless the database has certainly stayed where it was. For a user, it needs TO or a known
// change of bucket. A tenant without a record can later be remapped without being quarantined.
func (c ResumeCommand) mayHaveMoved(pause entry, home session.Home) bool {
	if pause.Kind == session.PauseUser { // most users are not routed by their name
		return c.To != "" || pause.From != "" && pause.From != home.Bucket
	}
	return c.To != "" || c.Force || pause.From != home.Bucket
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
func (c *resumePlan) destination(name session.Pause, pause entry) (session.Home, error) {
	home := c.before.HomeOf(name)
	if c.Force && c.To != "" {
		for _, b := range c.routing.Buckets {
			if strings.EqualFold(b.ID, c.To) {
				return session.Home{Bucket: b.ID, Server: b.Server}, nil
			}
		}
		return home, fmt.Errorf("this node has no bucket %s", c.To)
	}
	if c.Force && !isTenant(name) {
		return home, nil
	}
	if c.survey.unresponsive != "" && !c.Force {
		return home, fmt.Errorf("the mapping of some nodes is unknown: %s. Wait for these nodes, or add FORCE", c.survey.unresponsive)
	}
	if c.routing.HomeOf(name) != home {
		return home, errors.New("the mapping of this node has just changed. Repeat the command")
	}
	switch err := c.survey.disagreement(name); {
	case err != nil && !c.Force:
		return home, fmt.Errorf("%w. Reload these nodes, or add FORCE", err)
	case err != nil && !mappingChanged(home, pause):
		return home, fmt.Errorf("%w. Name the bucket that has the data now: add TO bucket before FORCE", err)
	case c.To != "" && !strings.EqualFold(c.To, home.Bucket):
		return home, fmt.Errorf("all nodes route it to %s. Change the mapping, and run FLEET RELOAD", describeBucket(home.Bucket))
	}
	return home, nil
}

// repeatResume handles the names of a RESUME for which no pause is in force. It never changes a record:
// a script that repeats the command must not approve an outdated mapping.
func (p *Pauses) repeatResume(ctx context.Context, c ResumeCommand, b batch, r record, a exchangeResults) {
	for _, o := range b {
		_, known := r.pauses.find(o.Pause)
		switch home, recorded := r.moves.home(o.Pause); {
		case c.To != "" && !strings.EqualFold(c.To, home.Bucket):
			o.Err = fmt.Errorf("it is not paused, and no move to bucket %s is recorded; run PAUSE first", c.To)
		case known || recorded:
			o.Nodes = a.nodes(home.Bucket, recorded)
		}
	}
	p.findQuarantines(ctx, b, a)
	for _, o := range b {
		if i := slices.IndexFunc(o.Nodes, func(n NodeResult) bool { return n.Held != "" }); i >= 0 {
			o.Err = fmt.Errorf("it is not paused, but held on %s: %s. Correct the mapping and reload, or run FORGET MOVE if the record is wrong", o.Nodes[i].Name, o.Nodes[i].Held)
		}
	}
}

// findQuarantines sets NodeResult.Held in the outcomes of a command with several names. The replies of an exchange
// report it only for a single name. So it is derived from each node's routes, which all releases report.
func (p *Pauses) findQuarantines(ctx context.Context, b batch, a exchangeResults) {
	if len(a.about) == 1 {
		return
	}
	b = b.only(func(o *Outcome) bool { return len(o.Nodes) > 0 && o.Nodes[0].Recorded })
	s, r, routing := p.survey(ctx, b.pauses(), false), p.snapshot(), p.o.Sessions.Routing.Load()
	for _, o := range b {
		home, _ := r.moves.home(o.Pause)
		for _, to := range s.routes[session.LoginOf(o.Pause)] {
			for i := range o.Nodes {
				if n := &o.Nodes[i]; n.Name == to.node && n.Held == "" {
					n.Held = misroutesTo(routing, to.bucket, o.Pause, home)
				}
			}
		}
	}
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
	records := p.snapshot().moves
	if tenant != nil {
		m, _ := records.find(*tenant)
		records = moves{}.with(m)
	}
	for _, m := range records.all() {
		if m.Bucket != "" {
			cleared = append(cleared, move{Pause: m.Pause, Version: m.Version, By: by, At: now})
		}
	}
	if err := p.update(ctx, record{moves: moves{}.with(cleared...)}); err != nil {
		return 0, fmt.Errorf("the change could not be stored: %w", err)
	}
	if len(cleared) <= MaxPauses { // a longer list might not fit into a call, so the nodes read it from the store
		p.exchange(ctx, storeTimeout, nil, cleared...)
	}
	return len(cleared), nil
}
