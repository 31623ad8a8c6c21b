package session

import (
	"cmp"
	"slices"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/actors/session/txpool"
)

// The values of Stay.Reason.
const (
	stayLogin             = "login"
	stayConsole           = "console"
	staySessionPooling    = "session_pooling" // or a dedicated connection
	stayAccessToken       = "access_token"
	stayCredentialExpired = "credential_expired"
	stayDraining          = "draining"
	stayTransaction       = "transaction"
	stayPinned            = "pinned"
	stayBusy              = "busy"
	stayDeclined          = "declined" // by the other process
	stayExportFailed      = "state"    // the state cannot be exported
)

// Stay is why a client has not passed to another process.
type Stay struct {
	ID     actor.ID
	Reason string // "" if the client is about to pass
	Detail string
}

// Staying returns up to limit of the clients that have not passed to another process, and counts all clients
// by Stay.Reason.
func (s *Server) Staying(limit int) (some []Stay, byReason map[string]int) {
	byReason = map[string]int{}
	s.sessions.each(func(m member) {
		if m.conn.Closed() {
			return
		}
		reason, detail := s.reasonToStay(m)
		byReason[reason]++
		if len(some) < limit {
			some = append(some, Stay{m.ref.ID(), reason, detail})
		}
	})
	slices.SortFunc(some, func(a, b Stay) int { return cmp.Compare(a.ID, b.ID) })
	return some, byReason
}

func (s *Server) reasonToStay(m member) (reason, detail string) {
	status := m.conn.Status(m.conn.Now())
	_, pooled := m.conn.Service().(*txpool.Client)
	credential, last := s.credentialStayReason(m.conn), s.departures.Load().lastFailure(m.ref.ID())
	switch {
	case status.Console:
		return stayConsole, ""
	case status.Phase < phase.Idle:
		return stayLogin, ""
	case !status.LeasesPerRequest:
		return staySessionPooling, ""
	case credential != "":
		return credential, ""
	case status.Draining, !pooled:
		return stayDraining, ""
	case m.conn.Pins.Any(): // checked first, because a pin outlasts the transaction
		return stayPinned, ""
	case status.Transaction > 0:
		return stayTransaction, ""
	case last.reason == "" && (status.Phase == phase.Busy || m.conn.Lane().Busy()):
		return stayBusy, ""
	}
	return last.reason, last.detail
}
