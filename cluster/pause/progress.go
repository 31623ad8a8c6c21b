package pause

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/routing/rules"
)

// moveProgress is how far the routing of a paused tenant has changed. It is a node's reply to topicProgress,
// or the merged replies of all nodes.
type moveProgress struct {
	Paths []loginPath `json:"paths,omitempty"`
	// Named means that a routing rule matches the tenant's database or user name, whatever the rest of the login.
	Named bool `json:"named,omitempty"`
	// Removed is a name that was removed from the mapping during the pause. Until an operator confirms the removal,
	// one of the tenant's logins stays on its old bucket. RemovedBefore is the same for a removal before the pause.
	Removed       string `json:"removed,omitempty"`
	RemovedBefore string `json:"removed_before,omitempty"`
}

// loginPath represents all logins that had the bucket From at PAUSE, and have the bucket To now.
type loginPath struct {
	Login session.Client `json:"login"` // an example
	From  string         `json:"from"`  // equals To if the bucket at PAUSE is unknown
	To    string         `json:"to"`
	By    rules.RoutedBy `json:"by"`
}

func (l loginPath) String() string {
	return fmt.Sprintf("user %q (application %q, server name %q) goes to bucket %s", l.Login.User, l.Login.App, l.Login.Server, l.To)
}

func (g *moveProgress) add(l loginPath) {
	if !slices.ContainsFunc(g.Paths, func(k loginPath) bool { return k.From == l.From && k.To == l.To && k.By == l.By }) {
		g.Paths = append(g.Paths, l)
	}
}

func (g moveProgress) merge(other moveProgress) moveProgress {
	for _, l := range other.Paths {
		g.add(l)
	}
	g.Named = g.Named || other.Named
	g.Removed = cmp.Or(g.Removed, other.Removed)
	g.RemovedBefore = cmp.Or(g.RemovedBefore, other.RemovedBefore)
	return g
}

// serverOf identifies the server of a bucket, which may have been renamed or removed.
func serverOf(r *session.Routing, bucket string) string {
	if b := r.Buckets[bucket]; b != nil {
		return b.Server
	}
	for _, b := range r.Buckets {
		if strings.EqualFold(b.ID, bucket) || strings.EqualFold(b.FormerID, bucket) {
			return b.Server
		}
	}
	return bucket
}

func (l loginPath) reaches(r *session.Routing, bucket string) bool {
	return serverOf(r, l.To) == serverOf(r, bucket)
}

// changesServer reports whether any login is now routed to another server than at PAUSE.
func (g moveProgress) changesServer(r *session.Routing) bool {
	return slices.ContainsFunc(g.Paths, func(l loginPath) bool { return !l.reaches(r, l.From) })
}

// routedByLogin reports whether the tenant's bucket can be derived only from its clients' logins, as for a database
// when the directory is keyed by user. home is where the tenant's name alone is routed.
func (g moveProgress) routedByLogin(home session.Home) bool {
	return !g.Named && len(g.Paths) > 0 && (home.Bucket == "" || g.usesDirectory())
}

func (g moveProgress) usesDirectory() bool {
	return slices.ContainsFunc(g.Paths, func(l loginPath) bool { return l.By == rules.ByDirectory })
}

// checkRemovals returns an error if a move may be waiting for CONFIRM REMOVALS.
func (g moveProgress) checkRemovals() error {
	if g.Removed == "" {
		return nil
	}
	return fmt.Errorf("%q was removed from the mapping, but keeps its old bucket until you confirm. See FLEET SHOW REMOVALS and run FLEET CONFIRM REMOVALS, or restore the name and reload", g.Removed)
}

func (g moveProgress) removalWarning() string {
	if name := cmp.Or(g.Removed, g.RemovedBefore); name != "" {
		return fmt.Sprintf("%q keeps its old bucket, because its removal from the mapping is not confirmed; see SHOW REMOVALS", name)
	}
	return ""
}

// checkNotSplit returns an error if logins that shared a server no longer do.
func (g moveProgress) checkNotSplit(r *session.Routing) error {
	first := map[string]loginPath{}
	for _, l := range g.Paths {
		from := serverOf(r, l.From)
		if other, found := first[from]; !found {
			first[from] = l
		} else if !l.reaches(r, other.To) {
			return fmt.Errorf("%v, but %v. Map both to one server and run FLEET RELOAD. "+
				"If they share no data, use FORCE without TO, and then FORGET MOVE if that records a move. To move only some users of a database, use PAUSE USER", other, l)
		}
	}
	return nil
}

// checkTarget returns an error unless the logins are routed to the server of the bucket to. A login may stay on the
// server that it used at PAUSE, such as a replica, if the tenant's name or another login has moved to the target. A
// login may also stay if its route overrides the directory. nameArrived means that a login with only the tenant's
// name is routed to the target.
func (g moveProgress) checkTarget(r *session.Routing, to string, nameArrived bool) error {
	arrived := nameArrived || slices.ContainsFunc(g.Paths, func(l loginPath) bool { return l.reaches(r, to) && !l.reaches(r, l.From) })
	for _, l := range g.Paths {
		exception := l.By == rules.ByRoute && g.usesDirectory()
		if mayStay := (arrived || exception) && l.reaches(r, l.From); !mayStay && !l.reaches(r, to) {
			return fmt.Errorf("%v, not %s. Change the mapping, and run FLEET RELOAD", l, to)
		}
	}
	return nil
}

// endTenant is like endIfMoveComplete, but also accepts a TO that nothing can confirm. That happens if the directory is
// keyed by another kind of name than the pause, and none of the tenant's clients has connected, or FORCE is given. Such
// a move is not recorded, because the tenant's name alone is routed elsewhere, and would be quarantined.
func (p *Pauses) endTenant(c *resumePlan, o *Outcome, pause entry) (entry, session.Home, error) {
	if c.To == "" || p.o.DirectoryUse == nil || len(c.survey.progress[o.Pause].Paths) > 0 || strings.EqualFold(c.To, c.routing.HomeOf(o.Pause).Bucket) {
		return c.endIfMoveComplete(o.Pause, pause)
	}
	key, used := p.o.DirectoryUse(c.To)
	by, _ := p.o.Explain(session.LoginOf(o.Pause))
	if key == "" || string(key) == string(o.Kind) || matchesName(by) || !used && !c.Force {
		return c.endIfMoveComplete(o.Pause, pause)
	}
	plan := *c
	plan.To = ""
	end, _, err := plan.endIfMoveComplete(o.Pause, pause)
	if _, recorded := c.record.moves.home(o.Pause); !recorded {
		end.Home = session.Home{}
	}
	if err == nil {
		o.Warning = fmt.Sprintf("TO was not checked, because the directory is keyed by %s. To check and record a move, use PAUSE %s", key, strings.ToUpper(string(key)))
	}
	return end, session.Home{Bucket: c.To}, err
}

// endIfMoveComplete is like resumePlan.end, but also refuses a move if only some of the tenant's logins are rerouted.
// With FORCE, survey.progress is empty, so these checks pass.
func (c *resumePlan) endIfMoveComplete(name session.Pause, pause entry) (entry, session.Home, error) {
	g := c.survey.progress[name]
	if c.survey.unresponsive != "" {
		return c.end(name, pause)
	}
	byName := c.routing.HomeOf(name)
	plan := *c
	if g.routedByLogin(byName) && !strings.EqualFold(c.To, byName.Bucket) {
		plan.To = "" // recording TO would quarantine the tenant, whose name alone is routed elsewhere
	}
	end, home, err := plan.end(name, pause)
	var incomplete error
	if err == nil {
		incomplete = g.checkNotSplit(c.routing)
	}
	if err == nil && incomplete == nil && c.To != "" {
		nameArrived := plan.To != "" && (!g.routedByLogin(byName) || mappingChanged(byName, pause))
		incomplete = g.checkTarget(c.routing, c.To, nameArrived)
	}
	// A TO that has passed the checks confirms where the data is. In all other cases, report an unconfirmed removal
	// first, because it is the likely cause of any error.
	if c.To == "" || err != nil || incomplete != nil {
		incomplete = cmp.Or(g.checkRemovals(), incomplete)
	}
	if incomplete != nil {
		return end, home, fmt.Errorf("nothing was changed, because the move is incomplete: %w", incomplete)
	}
	if end.Bucket == "" && g.routedByLogin(byName) {
		home = session.Home{Bucket: cmp.Or(c.To, g.commonBucket(), home.Bucket)}
	}
	return end, home, err
}

// commonBucket returns the bucket to which all logins go, or "" if there is none.
func (g moveProgress) commonBucket() (bucket string) {
	for _, l := range g.Paths {
		if bucket != "" && bucket != l.To {
			return ""
		}
		bucket = l.To
	}
	return bucket
}
