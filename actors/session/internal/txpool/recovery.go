package txpool

import "sluice.internal/sluice.git/tds"

// This file inserts session recovery updates (package clientrecovery) into responses.

// isUnrecoverable reports whether the client's session could not be recovered on a new connection.
// The state machine alone cannot tell: it records no pin if the response has ended the session.
func (c *Client) isUnrecoverable(r *request) bool {
	return !c.state.Stateless() || c.state.Settings().Unfollowed() != 0 || c.withholdsContext() ||
		r.msg.reset && !r.response.summary.Reset // settleReset applies this reset after the response
}

// withholdsContext reports whether the client has session context values that are unsafe to recover
// on a new connection. See clientrecovery.Session.Withholds.
func (c *Client) withholdsContext() bool {
	return c.recovery.Withholds(c.state.Settings(), c.login.Base.Database())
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

// mayContainFinalDone reports whether a non-final packet may contain part of the response's final DONE
// token. Such a packet is withheld until the next one arrives.
func (f *relayedResponse) mayContainFinalDone(payload []byte) bool {
	c := f.r.client
	if c.recovery == nil {
		return false
	}
	if t, _, ok := f.walker.Gathering(); ok && (t == tds.TokenDone || t == tds.TokenDoneProc) {
		return true
	}
	last, ok := tds.FinalDone(payload, c.conn.Version())
	return ok && last.Status&tds.DoneMore == 0
}

// repackWithRecoveryState returns the last packets of a response with the recovery update inserted.
func (c *Client) repackWithRecoveryState(r *request, packets []byte) []byte {
	var tokens []byte
	var spid uint16
	for len(packets) >= tds.HeaderSize {
		h, err := tds.ParseHeader(packets)
		if err != nil || len(packets) < h.Length { // not expected: the packets have already been parsed once
			break
		}
		spid = h.SPID
		tokens = append(tokens, packets[tds.HeaderSize:h.Length]...)
		packets = packets[h.Length:]
	}
	return tds.AppendMessage(nil, tds.PacketReply, 0, spid, c.conn.PacketSize(), c.withRecoveryState(r, tokens))
}
