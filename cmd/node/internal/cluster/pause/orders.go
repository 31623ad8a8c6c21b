package pause

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/fleet"
)

const (
	quiescePoll = 25 * time.Millisecond
	// maxName is the maximum length of a name in a login, in characters.
	maxName = 128
)

// NodeResult is one node's result of a command.
type NodeResult struct {
	Name string
	session.PausedClients
	Bucket  string // where the node routes the database; "" if nowhere, or if the pause is not of a database
	Warning string // set only by Pause

	// The next two fields are set only by Resume.
	Recorded bool   // Bucket is in the record of moves
	Held     string // why the node still quarantines the tenant
	Err      error  // why the node has not confirmed the command; it will still read the change from the store
}

type pauseRequest struct {
	State state         `json:"state"`
	Pause session.Pause `json:"pause"`
	Wait  time.Duration `json:"wait_ns"`
}

type pauseReply struct {
	session.PausedClients
	Bucket string `json:"bucket"`
}

func check(p session.Pause) error {
	if n := utf8.RuneCountInString(p.Key().Name); n == 0 || utf8.RuneCountInString(p.Name) > maxName {
		return fmt.Errorf("a name must have 1 to %d characters", maxName)
	}
	if _, ok := p.Network(); p.Kind == session.PauseAddress && !ok {
		return fmt.Errorf("%q is not an IP address or a CIDR prefix", p.Name)
	}
	return nil
}

// Command is a PAUSE command.
type Command struct {
	session.Pause
	By    string
	Wait  time.Duration // how long to wait for running requests and open transactions
	Force bool          // pause even if the database or user is not known to exist
}

// Pause puts a pause in force on all nodes, and waits up to o.Wait until none of its clients runs a
// request or has an open transaction. It may be repeated. An error says whether the pause is in force.
func (p *Pauses) Pause(ctx context.Context, o Command) ([]NodeResult, error) {
	if err := check(o.Pause); err != nil {
		return nil, err
	}
	from, err := p.sourceBucket(ctx, o)
	var warning string
	if errors.Is(err, errOnlyFallback) {
		warning = err.Error()
	} else if err != nil {
		return nil, fmt.Errorf("nothing was changed, because %w", err)
	}
	if err := p.begin(ctx, o, from); err != nil {
		return nil, err
	}
	request, _ := json.Marshal(pauseRequest{p.snapshot().pauses, o.Pause, o.Wait})
	var nodes []NodeResult
	var problems []string
	for _, r := range p.call(ctx, o.Wait+replyTimeout, topicPause, request) {
		var reply pauseReply
		if err := decodeReply(r, &reply); err != nil {
			problems = append(problems, r.Node+": "+err.Error())
		} else if reply.Active > 0 {
			problems = append(problems, fmt.Sprintf("%s: clients with a running request or an open transaction: %d, such as client %d", r.Node, reply.Active, reply.Example))
		}
		nodes = append(nodes, NodeResult{Name: r.Node, PausedClients: reply.PausedClients, Bucket: reply.Bucket, Warning: warning})
	}
	if len(problems) > 0 {
		return nil, fmt.Errorf("the pause is not complete: %s. New requests stay paused: repeat PAUSE, or RESUME", strings.Join(problems, "; "))
	}
	return nodes, nil
}

// sourceBucket validates a PAUSE, and returns the bucket to which the tenant is routed now. RESUME
// later uses that bucket to detect a move. The result is "" if nodes disagree about a database, or if
// the pause is not of a tenant.
//
// Pausing a database fails unless all nodes respond, because a move is safe only if all of them stop
// writing. Other pauses are useful even on only some nodes.
func (p *Pauses) sourceBucket(ctx context.Context, o Command) (string, error) {
	switch o.Kind {
	case session.PauseDatabase:
	case session.PauseUser:
		err := p.checkName(o, p.o.FindUser, func() bool { return len(p.survey(ctx, o.Pause, true).logins) != 1 })
		return p.o.Sessions.BucketOf(session.LoginOf(o.Pause)), err
	default:
		return "", nil
	}
	s := survey{unresponsive: fleet.Failures(p.exchange(ctx, replyTimeout, o.Pause).results)}
	if s.unresponsive == "" {
		s = p.survey(ctx, o.Pause, true)
	}
	if s.unresponsive != "" {
		return "", fmt.Errorf("not all nodes can confirm the pause: %s", s.unresponsive)
	}
	if s.disagreement() != nil {
		return "", nil //nolint:nilerr // some node knows the name, and RESUME records its bucket
	}
	return s.replies[0].Buckets[0], p.checkName(o, p.o.FindDatabase, func() bool { return len(s.logins) > 1 })
}

// errOnlyFallback means that the database matches only a fallback route. It is reported as a warning.
var errOnlyFallback = errors.New("no mapping names this database and no client uses it, so check its spelling")

// checkName returns an error if a tenant is not known to exist, because its name may be a typo.
func (p *Pauses) checkName(o Command, find func(string) (bool, string), mayHaveClients func() bool) error {
	r := p.snapshot()
	if _, pausedBefore := r.moves.byTenant[o.Key()]; o.Force || pausedBefore || r.pauses.inForce(o.Pause) {
		return nil
	}
	found, nearest := find(o.Name)
	if found || mayHaveClients() {
		return nil
	}
	if nearest == "" && o.Kind == session.PauseDatabase && p.o.Sessions.BucketOf(session.LoginOf(o.Pause)) != "" {
		return errOnlyFallback
	}
	if nearest != "" {
		nearest = fmt.Sprintf(" (did you mean %q?)", nearest)
	}
	return fmt.Errorf("no mapping names this %s and no client uses it%s. To pause it anyway, add FORCE", o.Kind, nearest)
}

// begin writes a pause to the store, and applies it on this node. from is the tenant's current bucket.
//
// Repeating a PAUSE gives it a new serial number. A node that has since dropped out of the fleet may
// have run RESUME on the earlier pause, and that RESUME must not end this one.
func (p *Pauses) begin(ctx context.Context, o Command, from string) error {
	err := p.update(ctx, record{})
	r, now := p.snapshot(), time.Now().UTC()
	_, recorded := r.moves.home(o.Pause)
	e, known := r.pauses.find(o.Pause)
	repeated := known && !e.Resumed
	if !repeated {
		e = entry{Pause: o.Pause, By: o.By, At: now, From: from}
	}
	switch e.Serial = r.nextSerial(o.Pause, now.UnixMilli()); {
	case err != nil, repeated:
	case r.pauses.activeCount() >= MaxPauses:
		return fmt.Errorf("nothing was changed: the limit of %d active pauses is reached", MaxPauses)
	case o.Kind == session.PauseDatabase && !recorded && r.moves.recorded >= MaxMoves:
		return fmt.Errorf("nothing was changed: the limit of %d recorded moves is reached; clear some with FORGET MOVE", MaxMoves)
	}
	if err == nil {
		err = p.update(ctx, record{pauses: state{e}})
	}
	if err != nil {
		return fmt.Errorf("the pause could not be stored: %w", err)
	}
	return nil
}

func (p *Pauses) handlePause(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	var r pauseRequest
	if err := json.Unmarshal(payload, &r); err != nil {
		return nil, err
	}
	order, _ := p.adopt(ctx, record{pauses: r.State}).pauses.find(r.Pause)
	poll := time.NewTicker(quiescePoll)
	defer poll.Stop()
	deadline, reply := time.Now().Add(r.Wait), pauseReply{}
	for {
		if reply.PausedClients = p.o.Sessions.Quiesce(r.Pause); reply.Active == 0 || !time.Now().Before(deadline) {
			break
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-poll.C:
		}
	}
	if r.Pause.Kind == session.PauseDatabase {
		if reply.Bucket = p.o.Sessions.BucketOf(session.LoginOf(r.Pause)); reply.Active == 0 {
			p.o.Vacate(r.Pause.Name)
		}
	}
	if last, _ := p.snapshot().pauses.find(r.Pause); last.Resumed || last.Serial != order.Serial {
		return nil, errors.New("another operator resumed or repeated the pause in the meantime")
	}
	return json.Marshal(reply)
}
