package console

import (
	"context"

	"sluice.internal/sluice.git/actors/refusal"
)

// A client interrupts a batch only by asking for it, not by leaving. A command that waits for clients then
// stops waiting. Any other command finishes, because half of it could leave the nodes different. No
// further command changes anything.

// waitsForClients reports whether an interruption ends the command early.
func (st parsedStatement) waitsForClients() bool {
	return st.verb == "PAUSE" || st.verb == "WAIT_CLOSE"
}

func (st parsedStatement) changesState() bool { return st.isCommand() && !st.isReadOnly() }

// waitContext returns a context that ends with the console or with the client's request.
func (c *Console) waitContext(request context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(request)
	stop := context.AfterFunc(c.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// interruption returns the error of a batch that was interrupted during the statement st, and logs it
// for a client that has left. If the interruption has made no difference, only err can end the batch.
func (o *operator) interruption(st parsedStatement, err *refusal.Error, rest []parsedStatement) *refusal.Error {
	skipped := 0
	for _, next := range rest {
		if next.changesState() {
			skipped++
		}
	}
	if command, _ := parseClauses(st); !command.waitsForClients() && (skipped == 0 || err != nil) {
		return o.withSkippedCommands(err, rest)
	}
	paused := o.formatPauses()
	o.log.Warn("console command interrupted", "command", st.String(), "not_run", skipped, "paused", paused, "user", o.user, "from", o.from, "client", o.id)
	err = badCommand("interrupted at %.100s; later commands that were not run: %d. %s", st.String(), skipped, pausesNote(paused))
	if skipped > 0 {
		return withNote(err, "Not run: "+formatCommands(rest))
	}
	return err
}
