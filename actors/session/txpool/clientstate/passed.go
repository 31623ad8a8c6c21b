package clientstate

import (
	"sluice.internal/sluice.git/actors/session/namehabits"
	"sluice.internal/sluice.git/actors/session/txpool/serverstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/passed"
)

// raisableReasons are the raised pin reasons (see raised.go) that Import accepts from another process.
const raisableReasons statement.ReasonSet = 1<<statement.SetOption | 1<<statement.Prepared | 1<<statement.UnseenCode | 1<<statement.SPID | 1<<statement.Transaction

// Export returns the state for another process of the node. ok is false if the client has a backend or a pin,
// or if its state is unknown.
func (s *State) Export() (p passed.Session, ok bool) {
	// The pins of a reclaimed session do not matter: its next request resets it or is refused.
	pinned := s.Pinned() && !s.reclaimed
	if s.server != nil || s.parseFailed || pinned {
		return p, false
	}
	return passed.Session{
		Settings: s.session.Settings.Export(), Inferred: uint16(s.inferred), Values: s.values.Export(),
		OwnValues: uint8(s.own.used()), PoolValues: uint8(s.login.Policy.Habits.names().Of(s.habitGroup()).Ahead & clientValues),
		Announced: s.announces.seen, NotAnnounced: s.announces.missed, AnnounceUnknown: s.doubt != 0, Reclaimed: s.reclaimed,
		Tables: s.OwnTables().Export(),
	}, true
}

// Import is the reverse of Export, for a new State. OwnTables.Import takes the tables.
func (s *State) Import(p *passed.Session) error {
	if statement.LoginValues(p.OwnValues|p.PoolValues)&^clientValues != 0 {
		return passed.NotUnderstood("login values")
	}
	if err := s.session.Settings.Import(&p.Settings); err != nil {
		return err
	}
	s.inferred = serverstate.Inferred(p.Inferred)
	s.own.addUsed(s.login.Own.Detected(statement.LoginValues(p.OwnValues)))
	s.learn(s.habitGroup(), namehabits.Habit{Ahead: statement.LoginValues(p.PoolValues)})
	s.announces = announcements{seen: p.Announced, missed: p.NotAnnounced}
	if p.AnnounceUnknown {
		s.doubt = inDoubt | noCount
	}
	s.reclaimed = p.Reclaimed
	if u := p.Unconverted; u != nil {
		s.raised = statement.ReasonSet(u.Raised)
		if s.raised&^raisableReasons != 0 {
			return passed.NotUnderstood("raised pins")
		}
		s.raised |= s.login.Policy.Raised & statement.SetOf(statement.TempTable) // this reason is never passed
	}
	return s.values.Import(&p.Values)
}
