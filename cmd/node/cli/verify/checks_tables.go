package verify

import (
	"context"

	"sluice.internal/sluice.git/backend/savedtables"
)

// otherTablesCheck tests the assumption that a name in tempdb's catalog resolves only in the session that owns the table.
func otherTablesCheck() check {
	return check{
		id: "other-session-tables", title: "A save does not take another session's #table for its own",
		consequence: "In transaction pooling, a client that has a #table stays pinned while any other session has one.",
		remedy:      pinTables,
		run: func(p *probe) {
			other, err := p.dial(p.conn.Answer.Database)
			if err != nil {
				p.err = err
				return
			}
			defer other.close()
			switch err := p.runWithTimeout(func(ctx context.Context) error { return savedtables.TryOtherSession(ctx, p.conn, other.conn) }); {
			case transient(err):
				p.err = err
			case err != nil:
				p.decide(Failed, "%v", err)
			}
		},
	}
}
