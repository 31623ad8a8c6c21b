package pause

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session"
)

// This file makes every node confirm that the clients of new pauses have stopped.

// pauseRequest is the request of topicPauseList.
type pauseRequest struct {
	State  state           `json:"state"`
	Pauses []session.Pause `json:"pauses,omitempty"`
	Wait   time.Duration   `json:"wait_ns"`
	// KeepIdle leaves the idle connections open.
	KeepIdle bool `json:"keep_idle,omitempty"`
}

// pauseReply is a node's reply about one pause.
type pauseReply struct {
	session.PausedClients
	Bucket string `json:"bucket"`
	// Superseded means that the pause has changed during the wait.
	Superseded bool `json:"superseded,omitempty"`
}

var (
	errSuperseded = errors.New("another operator resumed or repeated the pause in the meantime")
	errResumed    = errors.New("another operator resumed the pause in the meantime, so requests are running again; repeat PAUSE if you still need it")
)

func (r pauseReply) describeExample() string {
	if r.ExampleHost == "" {
		return fmt.Sprintf("client %d", r.Example)
	}
	return fmt.Sprintf("client %d on computer %q", r.Example, r.ExampleHost)
}

// awaitNodes sends the pauses to all nodes, and waits for their clients. It fails each outcome that a
// node has not confirmed.
func (p *Pauses) awaitNodes(ctx context.Context, b batch, wait time.Duration) {
	for i, problems := range p.confirmQuiet(ctx, b, wait, false) {
		if !p.snapshot().pauses.inForce(b[i].Pause) {
			b[i].Err = errResumed
		} else if len(problems) > 0 {
			b[i].Err = fmt.Errorf("the pause is not complete: %s. New requests stay paused: repeat PAUSE, or RESUME", strings.Join(problems, "; "))
		}
	}
}

// confirmQuiet asks all nodes to wait until the paused clients have no request or transaction, and sets the Nodes of
// each outcome. For each outcome, it returns the reasons why nodes have not confirmed this.
func (p *Pauses) confirmQuiet(ctx context.Context, b batch, wait time.Duration, keepIdle bool) [][]string {
	problems := make([][]string, len(b))
	note := func(i int, node string, reply pauseReply, err error) {
		b[i].Nodes = append(b[i].Nodes, NodeResult{Name: node, PausedClients: reply.PausedClients, Bucket: reply.Bucket, Err: err})
		if err == nil && reply.Superseded {
			err = errSuperseded
		}
		switch {
		case err != nil && ctx.Err() != nil:
			problems[i] = []string{"the command was interrupted"}
		case err != nil:
			problems[i] = append(problems[i], node+": "+err.Error())
		case reply.Active > 0:
			problems[i] = append(problems[i], fmt.Sprintf("%s: clients with a running request or an open transaction: %d, such as %s", node, reply.Active, reply.describeExample()))
			if reply.Unbuffered > 0 {
				problems[i] = append(problems[i], fmt.Sprintf("%s: clients whose unread result does not fit in proxy.mars_memory: %d", node, reply.Unbuffered))
			}
		}
	}
	wait = max(wait, 0)
	request := pauseRequest{State: p.snapshot().pauses, Pauses: b.pauses(), Wait: wait, KeepIdle: keepIdle}
	for _, r := range p.call(ctx, wait+replyTimeout, topicPauseList, request) {
		replies, err := decodeList[pauseReply](r, len(b))
		for i := range b {
			note(i, r.Node, replies[i], err)
		}
	}
	return problems
}

// quiesce puts pauses in force on this node, waits for their clients, and closes the idle connections
// of the databases that have become quiet.
func (p *Pauses) quiesce(ctx context.Context, r pauseRequest) ([]pauseReply, error) {
	before := p.adopt(ctx, record{pauses: r.State}).pauses.byKey()
	if !r.KeepIdle { // only RESUME sets KeepIdle, and it must not record origins
		p.rememberOrigins(r.Pauses)
	}
	waiting, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()
	clients := p.o.Sessions.AwaitQuiet(waiting, r.Pauses)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	replies := make([]pauseReply, len(r.Pauses))
	var vacating sync.WaitGroup
	for i, pause := range r.Pauses {
		replies[i].PausedClients = clients[i]
		if pause.Kind != session.PauseDatabase {
			continue
		}
		replies[i].Bucket = p.o.Sessions.BucketOf(session.LoginOf(pause))
		if clients[i].Active == 0 && !r.KeepIdle {
			vacating.Go(func() { p.o.Vacate(pause.Name) })
		}
	}
	vacating.Wait()
	after := p.snapshot().pauses.byKey()
	for i, pause := range r.Pauses {
		last, known := after[pause.Key()]
		replies[i].Superseded = !known || last.Resumed || last.Serial != before[pause.Key()].Serial
	}
	return replies, nil
}
