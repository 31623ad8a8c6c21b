package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/relay"
	"sluice.internal/sluice.git/tds"
)

// This file inserts session recovery updates (package clientrecovery) into responses.

// isUnrecoverable reports whether the client's session could not be recovered on a new connection.
// The state machine alone cannot tell: it records no pin if the response has ended the session.
func (c *Client) isUnrecoverable(r *request) bool {
	hasState := !c.state.Stateless() || c.state.Settings().Unfollowed() != 0 || c.withholdsContext() || c.conn.Mark() != nil
	return hasState || r.msg.reset && !r.response.summary.Reset // settleReset applies this reset after the response
}

// withholdsContext reports whether the client has session context values that are unsafe to recover
// on a new connection (see clientrecovery.Session.Withholds), or an alias for @@SPID, which another node could not keep.
func (c *Client) withholdsContext() bool {
	return c.recovery != nil && c.alias.Load() != nil || c.recovery.Withholds(c.state.Settings(), c.login.Base.Database())
}

// recoveryOutdated reports whether the response to r must bring the driver's session recovery data
// up to date.
func (c *Client) recoveryOutdated(r *request) bool {
	return c.recovery != nil && c.recovery.Outdated(c.isUnrecoverable(r), c.state.Settings())
}

// withRecoveryState inserts the recovery update, if one is due, before the DONE that ends a response.
func (c *Client) withRecoveryState(r *request, tokens []byte) []byte {
	if !c.recoveryOutdated(r) {
		return tokens
	}
	if _, ok := tds.FinalDone(tokens, c.conn.Version()); !ok {
		return tokens
	}
	at := len(tokens) - tds.MaxDone
	done := [tds.MaxDone]byte(tokens[at:])
	return append(c.recovery.AppendUpdate(tokens[:at], c.isUnrecoverable(r), c.state.Settings(), &c.login.Base), done[:]...)
}

// mayEndInFinalDone reports whether the packets that have been read may end with all or part of the response's
// final DONE token.
func (f *relayedResponse) mayEndInFinalDone() bool {
	if t, _, ok := f.walker.Gathering(); ok {
		return t == tds.TokenDone || t == tds.TokenDoneProc
	}
	last, ok := f.message.FinalDone(f.r.client.conn.Version())
	return f.walker.Err() != nil || ok && last.Status&tds.DoneMore == 0
}

// repackWithRecoveryState returns the last packets of a response with the recovery update inserted.
func (c *Client) repackWithRecoveryState(r *request, packets []byte) []byte {
	h, _ := tds.ParseHeader(lastPacket(packets)) // the relay has already parsed it
	return tds.AppendMessage(nil, tds.PacketReply, 0, h.SPID, c.conn.PacketSize(), c.withRecoveryState(r, relay.Payload(packets)))
}
