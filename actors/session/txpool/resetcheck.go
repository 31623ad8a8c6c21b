package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/statement"
)

// maxUndecidedChunks limits the chunks that are withheld while a response may be the refusal of a reset. A
// refusal has about 600 bytes, which is two of the smallest packets.
const maxUndecidedChunks = 16

// checkReset verifies the request's reset, if it has one, before the client gets any of the
// response. undecided means that the packets must be withheld until more have arrived. errNotRun means that
// the reset failed and the request did not run, so another backend can serve it. ErrNotReset means that the
// acknowledgement is missing, so the request may have seen another client's state.
func (f *relayedResponse) checkReset(eom bool) (undecided bool, err error) {
	r, summary := f.r, &f.summary
	carriesReset := r.attempt.resetsFirst || r.msg.reset
	if !carriesReset || summary.Reset {
		return false, nil
	}
	r.client.reportRefusedReset(summary)
	version := r.client.conn.Version()
	if summary.RefusedReset(version) {
		if f.canSendAgain() && (response.AcknowledgesResets(version) || r.mayRunTwice()) {
			return false, errNotRun
		}
		return false, f.missingResetError()
	}
	if !eom && summary.MayRefuseReset(version) && f.canWithholdMore() {
		return true, nil
	}
	if response.AcknowledgesResets(version) || r.msg.ignored {
		return false, f.missingResetError()
	}
	summary.Reset = true // TDS 7.1 has no acknowledgement, so a reset that was not refused has succeeded
	return false, nil
}

// canSendAgain reports whether another backend could serve the request: all of it is buffered, the client had no
// state on this backend, and the client has received none of the response.
func (f *relayedResponse) canSendAgain() bool {
	return !f.r.attempt.long && f.r.attempt.fresh && f.forwardedBytes == 0
}

// mayRunTwice reports whether a second run of the request would do no harm. In TDS 7.1, a request that fails to log in to a
// linked server and is then killed gets the same response as a refused reset.
func (r *request) mayRunTwice() bool { return !r.action().Writes && r.effects()&statement.Writes == 0 }

// doubtsReset reports whether the server has refused a reset on another connection since this one was last checked, and
// the request could not be sent again after a refusal. The causes, such as a changed login, affect all older connections.
func (w preparation) doubtsReset() bool {
	refused := w.c.login.Policy.Server.RefusedResets()
	if refused == w.s.CheckedAtRefusal || response.AcknowledgesResets(w.c.conn.Version()) || w.r.mayRunTwice() {
		return false
	}
	w.s.CheckedAtRefusal = refused // if the reset fails, the connection is closed
	return true
}

// canWithholdMore reports whether the relay may wait for further tokens before it forwards the response.
func (f *relayedResponse) canWithholdMore() bool {
	return f.walker.Err() == nil && len(f.held) < maxUndecidedChunks
}

// missingResetError returns why a response without a successful reset must not reach the client. It returns nil
// if the response cannot reveal another client's state.
func (f *relayedResponse) missingResetError() error {
	switch {
	case !f.r.attempt.resetsFirst:
		return nil // only the client wanted the reset, so any remaining state is its own
	case f.summary.Killed():
		return nil // the client gets nothing but the server's error, and the backend is closed
	case f.r.client.control.cancelling():
		return errNotRun // an attention can make the reset fail; a canceled request is not sent again
	}
	return serversession.ErrNotReset
}
