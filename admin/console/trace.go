package console

import (
	"fmt"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/stats/trace"
)

// trace runs the TRACE command, which `sluice trace` polls.
func (o *operator) trace(st parsedStatement) (status.Table, *refusal.Error) {
	stops := len(st.args) == 2 && st.args[1].is("STOP")
	if len(st.args) != 1 && !stops {
		return status.Table{}, badCommand("TRACE requires a name of your choice, as in TRACE mine WHERE app = 'shop'")
	}
	if _, ok := st.where.Value("node"); ok {
		return status.Table{}, badCommand("WHERE node requires the FLEET prefix")
	}
	hub, name := &o.status.Sessions.Metrics.Traces, st.args[0].text
	if stops {
		last, ok := hub.Stop(name)
		if !ok {
			return status.Table{}, badCommand("trace %s is not running", name)
		}
		return traceTable(last), nil
	}
	if id, named := st.where.Value("bucket"); named {
		if _, err := o.bucket(token{text: id}); err != nil {
			return status.Table{}, err
		}
	}
	batch, err := hub.Fetch(name, func(l *trace.Line) bool {
		return st.where.MatchesClient(session.Info{
			ID: actor.ID(l.ID), Bucket: l.Bucket, Database: l.Database, User: l.User, UserAlias: l.UserAlias,
			App: l.App, Host: l.Host, Client: l.Address, BackendPID: l.SPID,
		})
	})
	if err != nil {
		return status.Table{}, badCommand("%v", err)
	}
	if batch.Started {
		o.log.Info("trace started", "command", st.String(), "user", o.user, "from", o.from)
	}
	return traceTable(batch), nil
}

func traceTable(b trace.Batch) status.Table {
	const sortable = "2006-01-02T15:04:05.000000Z"
	t := status.NewTable("time", "event", "reason", "client:i", "bucket", "database", "user", "app", "address",
		"spid:i", "wait_ms:f", "server_ms:f", "rows:i", "error:i", "batches", "statement", "wait_reason")
	notice := func(event, reason string) {
		row := make([]any, len(t.Columns))
		row[0] = time.Now().UTC().Format(sortable)
		row[1] = event
		row[2] = reason
		t.Add(row...)
	}
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	if b.Started {
		notice("start", "the trace begins here")
	}
	for _, l := range b.Lines {
		t.Add(l.At.UTC().Format(sortable), l.Event, l.Reason, l.ID, l.Bucket, l.Database, l.User, l.App, l.Address,
			l.SPID, ms(l.Waited), ms(l.Served), l.Rows, int(l.Error), l.Batches, l.Statement, l.WaitReason)
	}
	if b.Lost > 0 {
		notice("lost", fmt.Sprintf("%d lines were dropped; narrow the filter or read faster", b.Lost))
	}
	return t
}
