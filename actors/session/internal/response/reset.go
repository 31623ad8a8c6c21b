package response

import "sluice.internal/sluice.git/tds"

// AcknowledgesResets reports whether servers send ENVCHANGE 18 in a protocol version. In TDS 7.1
// a reset has succeeded unless the server refuses it.
func AcknowledgesResets(v tds.Version) bool { return v.AtLeast(tds.V72) }

// IsResetError reports whether a server refuses resets with this error: the session is impersonating (18056,
// 18059), or its login is no longer valid. A request can raise these errors too, so the number proves nothing.
func IsResetError(n int32) bool {
	return n == 4021 || n == 4060 || n == 4064 || n == 17892 || n == 18056 || n == 18059 || n >= 18450 && n < 18490
}

// errorKillState is the fatal error of a session that the server ends.
const errorKillState = 596

// refusalPattern compares a response with the refusal of a reset. A refusal consists of reset errors and error 596.
// One of them is fatal, and a DONE follows.
type refusalPattern struct {
	beganWithError bool // no output has preceded the first error
	differs        bool // there was output, or another error
	ended          bool // there was a DONE
}

func (p *refusalPattern) recordToken(t tds.Token) {
	switch t {
	case tds.TokenError, tds.TokenDone, tds.TokenDoneProc: // these depend on their contents
	case tds.TokenEnvChange, tds.TokenSessionState: // a reset changes the session too
	default:
		p.differs = true
	}
}

func (p *refusalPattern) recordError(e *tds.ServerError, first bool) {
	if first {
		p.beganWithError = !p.differs
	}
	p.differs = p.differs || namesProcedure(e) || !IsResetError(e.Number) && e.Number != errorKillState
}

// recordDone records a DONE. Unless it follows a fatal error, it ends a statement that the session has survived.
func (p *refusalPattern) recordDone(d tds.Done, afterFatal bool) {
	p.differs = p.differs || !afterFatal || d.Status&tds.DoneCount != 0
	p.ended = true
}

// namesProcedure reports whether an error comes from a module. The server traces a reset as a call of
// sp_reset_connection, so that name does not count.
func namesProcedure(e *tds.ServerError) bool { return e.Proc != "" && e.Proc != "sp_reset_connection" }

// RefusedReset reports whether the response proves that the server refused the reset that the request carried, and
// so did not run the request. The server then closes the connection.
func (s *Summary) RefusedReset(v tds.Version) bool {
	p := &s.refusal
	if s.Reset || !p.beganWithError || namesProcedure(s.Error) {
		return false
	}
	if !AcknowledgesResets(v) {
		return IsResetError(s.Number()) && s.Fatal && p.ended && !p.differs
	}
	// A server acknowledges a reset before it sends any output of the request. So an ordinary error
	// without that acknowledgement comes from the reset itself. If the first error is already
	// fatal, the request may have run: a server may drop the output of a killed request.
	return IsResetError(s.Number()) || s.Fatal && !s.Killed()
}

// MayRefuseReset reports whether RefusedReset is false, but further tokens could make it true.
func (s *Summary) MayRefuseReset(v tds.Version) bool {
	p := &s.refusal
	switch {
	case s.Reset, p.ended, s.RefusedReset(v):
		return false
	case s.Error != nil && AcknowledgesResets(v):
		return p.beganWithError && !s.Fatal
	}
	return !p.differs
}

// Killed reports whether the response begins with an error after which the server closes the connection.
func (s *Summary) Killed() bool { return s.refusal.beganWithError && s.Error.Class >= fatalClass }
