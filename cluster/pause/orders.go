package pause

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
)

// maxName is the maximum length of a name in a login, in characters.
const maxName = 128

// Outcome is a command's result for one of its names.
type Outcome struct {
	session.Pause
	Err     error        // why the command failed for this name
	Nodes   []NodeResult // empty if the command was sent to no node for this name
	Paused  bool         // a pause is in force after the command
	Warning string
	Note    string // unlike a Warning, no sign of a mistake

	// The remaining fields are set only by Pause.
	Since time.Time // when the pause began; repeating PAUSE does not change it
	// Source is the bucket that last served the tenant, and so has its latest writes; "" if unknown.
	Source string
}

// NodeResult is one node's result of a command.
type NodeResult struct {
	Name string
	session.PausedClients
	Bucket string // where the node routes the database; "" if nowhere, or if the pause is not of a database
	Err    error  // why the node has not confirmed the command; its counts are then unknown

	// The remaining fields are set only by Resume.
	Recorded bool   // Bucket is in the record of moves
	Held     string // why the node still quarantines the tenant
}

// batch has the outcomes of a command in progress. Each step works on those that have not failed.
type batch []*Outcome

// newBatch returns one outcome for each distinct name.
func newBatch(names []session.Pause) (b batch) {
	seen := map[session.Pause]bool{}
	for _, name := range names {
		if !seen[name.Key()] {
			seen[name.Key()], b = true, append(b, &Outcome{Pause: name})
		}
	}
	return b
}

func (b batch) only(keep func(*Outcome) bool) batch {
	return slices.DeleteFunc(slices.Clone(b), func(o *Outcome) bool { return !keep(o) })
}

func (b batch) pending() batch { return b.only(func(o *Outcome) bool { return o.Err == nil }) }

// fail sets the error of each outcome that has none.
func (b batch) fail(err error) {
	for _, o := range b.pending() {
		o.Err = err
	}
}

func (b batch) pauses() []session.Pause {
	all := make([]session.Pause, len(b))
	for i, o := range b {
		all[i] = o.Pause
	}
	return all
}

// outcomes returns the final outcomes, given the record after the command.
func (b batch) outcomes(r record) []Outcome {
	all, entries := make([]Outcome, len(b)), r.pauses.byKey()
	for i, o := range b {
		e, known := entries[o.Key()]
		all[i] = *o
		all[i].Paused = known && !e.Resumed
	}
	return all
}

func check(p session.Pause) error {
	if n := utf8.RuneCountInString(p.Key().Name); n == 0 || utf8.RuneCountInString(p.Name) > maxName {
		return fmt.Errorf("a name must have 1 to %d characters", maxName)
	}
	if _, ok := p.Network(); p.Kind == session.PauseAddress && !ok {
		return fmt.Errorf("%q is not an IP address or a CIDR prefix", p.Name)
	}
	if host := session.ServerHost(p.Name); p.Kind == session.PauseServerName && host != p.Name {
		return fmt.Errorf("a server name has no protocol, instance or port; write %q", host)
	}
	return nil
}

// Command is a PAUSE command.
type Command struct {
	Names []session.Pause // 1 to MaxPauses, all of one kind
	By    string
	Wait  time.Duration // how long to wait for running requests and open transactions
	Force bool          // pause even if the database or user is not known to exist
}

// Pause puts pauses in force on all nodes, as one change. It then waits up to c.Wait until none of their
// clients runs a request or has an open transaction. It may be repeated. It returns an outcome for each
// distinct name, and each name succeeds or fails on its own.
func (p *Pauses) Pause(ctx context.Context, c Command) []Outcome {
	b := newBatch(c.Names)
	for _, o := range b {
		o.Err = check(o.Pause)
	}
	if pending := b.pending(); len(pending) > 0 {
		p.findSources(ctx, c, pending)
	}
	if ctx.Err() != nil {
		for _, o := range b {
			o.Err = errInterrupted
		}
	}
	if pending := b.pending(); len(pending) > 0 {
		// Finish the write even after an interruption, so that its outcome is known.
		pending.fail(p.begin(context.WithoutCancel(ctx), c.By, pending))
	}
	if pending := b.pending(); len(pending) > 0 {
		p.awaitNodes(ctx, pending, c.Wait)
		p.warnOfUnmatched(ctx, b.pending())
	}
	return b.outcomes(p.snapshot())
}

var errInterrupted = errors.New("nothing was changed, because the command was interrupted")

// findSources validates the names of a PAUSE, and sets each Source to the bucket to which the tenant is
// routed now. RESUME later uses that bucket to detect a move. It stays "" if nodes disagree about a
// database, or if the pause is not of a tenant.
//
// Pausing a database or a server name fails unless all nodes respond, because a move is safe only if all of them stop
// writing. Other pauses are useful even on only some nodes.
func (p *Pauses) findSources(ctx context.Context, c Command, b batch) {
	switch b[0].Kind {
	case session.PauseDatabase, session.PauseServerName:
		a, find := p.exchange(ctx, replyTimeout, b.pauses()), p.o.FindDatabase
		if b[0].Kind == session.PauseServerName {
			find = p.o.FindServerName
		}
		s := survey{unresponsive: fleet.Failures(a.results)}
		if s.unresponsive == "" {
			s = p.survey(ctx, b.pauses(), true)
		}
		if s.unresponsive != "" {
			b.fail(fmt.Errorf("nothing was changed, because not all nodes can confirm the pause: %s", s.unresponsive))
			return
		}
		for _, o := range b {
			if s.disagreement(o.Pause) == nil { // if nodes disagree, one knows the name, and RESUME records its bucket
				o.Source = s.routes[session.LoginOf(o.Pause)][0].bucket
				p.checkName(o, c.Force, find, func() bool { return len(s.clients[o.Pause]) > 0 })
			}
		}
	case session.PauseUser:
		var s *survey // fetched only if a name is unknown
		for _, o := range b {
			o.Source = p.o.Sessions.BucketOf(session.LoginOf(o.Pause))
			p.checkName(o, c.Force, p.o.FindUser, func() bool {
				if s == nil {
					s = new(p.survey(ctx, b.pauses(), true))
				}
				return s.unresponsive != "" || len(s.clients[o.Pause]) > 0
			})
		}
	}
}

// checkName fails o if its tenant is not known to exist, because the name may be a typo. A database
// that matches only a fallback route gets a warning instead.
func (p *Pauses) checkName(o *Outcome, force bool, find func(string) (bool, string), mayHaveClients func() bool) {
	r := p.snapshot()
	if _, pausedBefore := r.moves.find(o.Pause); force || pausedBefore || r.pauses.inForce(o.Pause) {
		return
	}
	found, nearest := find(o.Name)
	if found || mayHaveClients() {
		return
	}
	if nearest == "" && o.Kind == session.PauseDatabase && p.o.Sessions.BucketOf(session.LoginOf(o.Pause)) != "" {
		o.Warning = "no mapping names this database and no client uses it, so check its spelling"
		if p.routesByUser(o.Name) {
			o.Warning += ". It is the name of a user, whom only PAUSE USER pauses"
		}
		return
	}
	if nearest != "" {
		nearest = fmt.Sprintf(" (did you mean %q?)", nearest)
	}
	o.Source, o.Err = "", fmt.Errorf("nothing was changed, because no mapping names this %s and no client uses it%s. To pause it anyway, add FORCE", o.Kind, nearest)
}

// routesByUser reports whether a user's name affects its routing.
func (p *Pauses) routesByUser(name string) bool {
	user, anyone := session.Client{User: name}, session.Client{}
	by, _ := p.o.Explain(user)
	byDefault, _ := p.o.Explain(anyone)
	return by != byDefault || p.o.Sessions.BucketOf(user) != p.o.Sessions.BucketOf(anyone)
}

// begin writes pauses to the store, and applies them on this node.
//
// Repeating a PAUSE gives it a new serial number. A node that has since dropped out of the fleet may
// have run RESUME on the earlier pause, and that RESUME must not end this one.
func (p *Pauses) begin(ctx context.Context, by string, b batch) error {
	if err := p.update(ctx, record{}); err != nil {
		return fmt.Errorf("the pause could not be stored: %w", err)
	}
	r, now := p.snapshot(), time.Now().UTC()
	entries, order := r.pauses.byKey(), make(state, len(b))
	var newPauses, newMoves int
	for i, o := range b {
		e, known := entries[o.Key()]
		if !known || e.Resumed {
			e = entry{Pause: o.Pause, By: by, At: now, From: o.Source}
			newPauses++
			if _, recorded := r.moves.home(o.Pause); !recorded && (o.Kind == session.PauseDatabase || o.Kind == session.PauseServerName) {
				newMoves++
			}
		}
		e.Serial = r.nextSerial(o.Pause, now.UnixMilli())
		order[i] = e
	}
	switch active := r.pauses.activeCount(); {
	case newPauses > 0 && active >= MaxPauses:
		return fmt.Errorf("nothing was changed: the limit of %d active pauses is reached", MaxPauses)
	case newPauses > 0 && active+newPauses > MaxPauses:
		return fmt.Errorf("nothing was changed: the limit of %d active pauses leaves room for only %d more", MaxPauses, MaxPauses-active)
	case newMoves > 0 && r.moves.recorded+newMoves > maxMoves:
		return fmt.Errorf("nothing was changed: the limit of %d recorded moves is reached; clear some with FORGET MOVE", maxMoves)
	}
	if err := p.update(ctx, record{pauses: order}); err != nil {
		return fmt.Errorf("the pause could not be stored: %w", err)
	}
	routing := p.o.Sessions.Routing.Load()
	for i, o := range b {
		o.Since, o.Source = order[i].At, r.source(routing, order[i])
	}
	return nil
}

// source returns the bucket that last served a paused tenant, or "" if it is unknown.
func (r record) source(routing *session.Routing, pause entry) string {
	// If the mapping at PAUSE contradicted the record of moves, the tenant was quarantined, so pause.From served nothing.
	if home, moved := r.moves.home(pause.Pause); moved && misroutesTo(routing, pause.From, pause.Pause, home) != "" {
		return home.Bucket
	}
	return pause.From
}
