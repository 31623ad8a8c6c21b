package console

import (
	"context"

	"sluice.internal/sluice.git/internal/refusal"
)

// A client interrupts a batch only by canceling it, not by disconnecting. A command that waits for clients then stops
// waiting. Any other command finishes, because stopping halfway could leave the nodes in different states. Later
// commands that would change state are skipped.

// waitsForClients reports whether an interruption ends the command early.
func (st parsedStatement) waitsForClients() bool {
	return st.verb == "PAUSE" || st.verb == "WAIT_CLOSE"
}

func (st parsedStatement) changesState() bool { return st.isCommand() && !st.isReadOnly() }

// waitContext returns a context that is canceled when the console closes or the client cancels its request.
func (c *Console) waitContext(request context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(request)
	stop := context.AfterFunc(c.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// interruption returns the error of a batch that was interrupted during the statement st. It also logs the
// interruption, because the client may have disconnected. If the interruption neither ended a wait nor caused a
// command to be skipped, it returns st's own error, err, which may be nil.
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
