package client

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/stats/outcomes"
	"sluice.internal/sluice.git/internal/testing/testwait"
	waitreason "sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/observation/workload"
	"sluice.internal/sluice.git/tds"
)

type numberedOwner struct{ quietOwner }

func (numberedOwner) ID() actor.ID { return 1 }

func TestOutcomeOfARequest(t *testing.T) {
	type steps = []func(*Conn)
	receive := func(typ tds.PacketType) func(*Conn) {
		return func(c *Conn) { c.admit(&Message{Header: tds.Header{Type: typ}}, false) }
	}
	run := func(text string) func(*Conn) {
		return func(c *Conn) {
			c.Running(Statement{Shape: &workload.Shape{Text: text}}, c.Now())
			c.Usage.Attach(&bucket.Lease{Conn: &backend.Conn{}, Granted: c.Now()})
			c.Usage.RequestSent(c.Now())
		}
	}
	terminate := func(cause refusal.Cause) func(*Conn) {
		return func(c *Conn) {
			c.cause = &refusal.Error{Cause: cause}
			c.Wire.timeoutError.Store(&refusal.Error{Cause: cause})
		}
	}
	var (
		batch, commit, cancel = receive(tds.PacketSQLBatch), receive(tds.PacketTransMgr), receive(tds.PacketAttention)
		query, listen         = run("SELECT ?"), run("WAITFOR (RECEIVE * FROM q)")

		wait   = func(*Conn) { testwait.Pause(context.Background(), time.Minute) }
		rows   = func(c *Conn) { c.Wire.bytesOut.Add(4096) }
		end    = func(c *Conn) { c.countRequestEnd(&Result{At: c.Now()}); c.phase = phase.Idle }
		refuse = func(c *Conn) { c.countRequestEnd(&Result{At: c.Now(), Failed: true}) }
		login  = func(c *Conn) { c.phase = phase.Login }
		queue  = func(c *Conn) { c.Usage.BeginWait(nil) }
		aside  = func(c *Conn) { c.Usage.BeginWaitFor(waitreason.Lock) }
		wake   = func(c *Conn) { c.Usage.EndWaitFor() }
		leave  = (*Conn).countInterrupted

		completed = outcomes.Counts{Completed: 1}
		timedOut  = outcomes.Counts{TimedOut: 1, Clients: 1}
		inQueue   = outcomes.Counts{TimedOut: 1, Queued: 1, Clients: 1}
	)
	for name, tc := range map[string]struct {
		steps   steps
		want    outcomes.Counts
		overdue bool
	}{
		"a long job":             {steps: steps{batch, query, wait, end, leave}, want: completed},
		"a running job":          {steps: steps{batch, query, wait}, overdue: true},
		"a command timeout":      {steps: steps{batch, query, wait, cancel, (*Conn).CountCancel, end}, want: timedOut},
		"a frozen server":        {steps: steps{batch, query, wait, cancel, leave}, want: timedOut, overdue: true},
		"a prompt cancel":        {steps: steps{batch, query, cancel, end}},
		"a discarded result":     {steps: steps{batch, query, rows, wait, cancel}, want: completed},
		"a listener":             {steps: steps{batch, listen, wait, cancel}},
		"query_timeout":          {steps: steps{batch, query, rows, wait, terminate(refusal.QueryTimeout), end}, want: timedOut},
		"KILL":                   {steps: steps{batch, query, wait, terminate(refusal.Killed), end}},
		"a cancel in the queue":  {steps: steps{batch, queue, wait, cancel, refuse}, want: inQueue},
		"queue_timeout":          {steps: steps{batch, queue, wait, refuse}, want: inQueue},
		"a cancel while aside":   {steps: steps{batch, aside, wait, cancel, wake, refuse}, want: timedOut},
		"a disconnect if aside":  {steps: steps{batch, aside, wait, wake, leave}, want: timedOut},
		"queued after a return":  {steps: steps{batch, aside, wake, queue, wait, cancel, refuse}, want: inQueue},
		"the node's own answer":  {steps: steps{batch, end}},
		"a commit":               {steps: steps{commit, query, end}},
		"a commit that hangs":    {steps: steps{commit, query, wait, cancel, end}, want: timedOut},
		"a bulk load":            {steps: steps{receive(tds.PacketBulkLoad), query, wait}},
		"an abandoned login":     {steps: steps{login, queue, leave, leave}, want: inQueue},
		"a stranger's handshake": {steps: steps{login, leave}},
	} {
		synctest.Test(t, func(t *testing.T) {
			socket, _ := net.Pipe()
			c := idleConn(socket)
			c.owner = numberedOwner{}
			wait(c)
			for _, step := range tc.steps {
				step(c)
			}
			if got, _ := c.Bucket().Metrics.Outcomes.Worst(c.Now(), outcomes.Live{}); got != tc.want || c.Overdue(c.Now()) != tc.overdue {
				t.Errorf("%s: %+v, overdue: %v", name, got, c.Overdue(c.Now()))
			}
		})
	}
}
