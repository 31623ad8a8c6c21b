package blockers

import (
	"log/slog"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
)

// logAfter is how long a cause must last to be logged. That also limits the rate of lines.
const logAfter = 5 * time.Second

// stallLog logs each lasting cause of a bucket's queue once.
type stallLog struct {
	cause  cause
	since  time.Time
	logged bool
}

type cause struct {
	finding blocking.Finding // "" if there is nothing to log
	spid    blocking.SPID
	client  uint64
}

func causeOf(r *blocking.Report) cause {
	switch head := r.Head(); {
	case head != nil:
		return cause{head.Finding, head.SPID, head.ID}
	case r.NothingBlocked():
		return cause{finding: blocking.NotBlocked}
	case r != nil && r.Problem != "":
		return cause{finding: blocking.NoAnswer}
	}
	return cause{}
}

func (l *stallLog) observe(log *slog.Logger, bucket string, r *blocking.Report) {
	if c := causeOf(r); c != l.cause {
		*l = stallLog{cause: c, since: time.Now()}
	}
	if l.cause.finding == "" || l.logged || time.Since(l.since) < logAfter {
		return
	}
	l.logged = true
	switch l.cause.finding {
	case blocking.NotBlocked:
		log.Info("clients wait, and nothing is blocked", "bucket", bucket, "waiting", r.Waiting, "idle_holders", r.Inactive, "running", r.Running)
	case blocking.NoAnswer:
		log.Warn("clients wait, and blockers cannot be determined", "bucket", bucket, "waiting", r.Waiting, "why", r.Problem)
	default:
		log.Warn("clients wait behind a head blocker", blockerAttrs(bucket, r, r.Head())...)
	}
}

func blockerAttrs(bucket string, r *blocking.Report, b *blocking.Blocker) []any {
	attrs := []any{
		"bucket", bucket, "spid", int(b.SPID), "finding", string(b.Finding), "host", b.Host, "user", b.User, "app", b.App, "database", b.Database,
		"idle", b.Idle.Round(time.Second), "blocked_requests", b.Requests, "blocked_connections", b.Connections, "set_aside", b.SetAside, "waiting", r.Waiting,
	}
	if b.Finding == blocking.OwnClient {
		attrs = append(attrs, "client_node", b.Node, "id", b.ID, "client", b.Address)
	}
	if b.SchemaChange != nil {
		attrs = append(attrs, "schema_change", b.SchemaChange.String())
	}
	return attrs
}
