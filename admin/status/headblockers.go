package status

import (
	"context"
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/internal/sqlquote"
)

// showBlockers lists what the servers report about the buckets whose clients wait. Its rows cover the whole fleet.
func showBlockers(_ context.Context, n *Node, q Query) Table {
	t := NewTable("bucket", "finding", "spid:i", "blocked_requests:i", "blocked_connections:i", "longest_wait_ms:i", "host", "user", "app", "database",
		"phase", "in_transaction:b", "idle_ms:i", "client_node", "client:i", "address", "held_ms:i", "may_have_written:b", "pins", "schema_change",
		"age_ms:i", "what_helps", "kill_command", "stalls_pool:b", "set_aside:i")
	addFinding := func(bucket string, f blocking.Finding, age any, help string) {
		row := make([]any, len(t.Columns))
		for name, value := range map[string]any{"bucket": bucket, "finding": string(f), "age_ms": age, "what_helps": help} {
			row[t.column(name)] = value
		}
		t.Add(row...)
	}
	for _, b := range n.bucketsNamed(q.Bucket) {
		switch r := b.Blockers.Report(); {
		case r == nil && b.Health().Waiting == 0 && b.Sessions.SetAside() == 0:
		case r == nil && !b.Inspector.Enabled() && n.appliedAdvice(b.ID).Inspection:
			addFinding(b.ID, blocking.NoAnswer, nil, "Sluice asks the server only in transaction pooling. To find a blocker, "+FindBlocker)
		case r == nil && !b.Inspector.Enabled():
			addFinding(b.ID, blocking.NoAnswer, nil, "Sluice asks the server only in transaction pooling with inspect_transactions. To find a blocker, "+FindBlocker)
		case r == nil:
			addFinding(b.ID, blocking.NoAnswer, nil, "Sluice asks the server once the queue has lasted a second, unless the bucket is paused.")
		case r.Problem != "":
			addFinding(b.ID, blocking.NoAnswer, nil, "The cause is unknown: "+r.Problem+". To find a blocker, "+FindBlocker)
		case r.NothingBlocked():
			addFinding(b.ID, blocking.NotBlocked, ms(time.Since(r.AskedAt)), r.DescribeUse())
		default:
			addBlockers(&t, b, r)
		}
	}
	return t
}

func addBlockers(t *Table, b Bucket, r *blocking.Report) {
	limit := int(b.Gauges.Limit.Load())
	candidates := r.Candidates(limit)
	for _, blocker := range r.Blockers {
		help := blocker.Remedy() + r.DescribeTimeout(blocker, limit, b.Blockers.Timeout())
		stalls := blocking.Stalls(blocker.Demand(), limit) || slices.ContainsFunc(candidates, blocker.Is)
		t.Add(append(blockerRow(b.ID, blocker, time.Since(r.AskedAt), help), stalls, blocker.SetAside)...)
	}
}

// NotReading is the phase in SHOW BLOCKERS of a client that has stopped reading its result.
const NotReading = "not reading"

func blockerRow(bucket string, b blocking.Blocker, age time.Duration, help string) []any {
	var phase, client, held, wrote, schemaChange, kill any
	switch {
	case b.Finding == blocking.NoSession, b.Finding == blocking.Ended:
	case b.NotReading:
		phase = NotReading
	case b.Running:
		phase = "busy"
	default:
		phase = "idle"
	}
	if b.ID != 0 {
		client = b.ID
		held = ms(b.Held)
		wrote = b.Wrote
	}
	if b.SchemaChange != nil {
		schemaChange = b.SchemaChange.String()
	}
	if b.MayKill() {
		kill = fmt.Sprintf("FLEET KILL BLOCKER %s WHERE node = %s", sqlquote.String(b.Ticket().String()), sqlquote.String(b.Node))
	}
	return []any{
		bucket, string(b.Finding), int(b.SPID), b.Requests, b.Connections, ms(b.Longest), b.Host, b.User, b.App, b.Database,
		phase, b.InTransaction, ms(b.Idle), b.Node, client, b.Address, held, wrote, b.Pins, schemaChange,
		ms(age), help, kill,
	}
}
