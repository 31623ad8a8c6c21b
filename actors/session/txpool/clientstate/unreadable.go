package clientstate

import "sluice.internal/sluice.git/analysis/statement"

// Presumed returns the login values that a request may read in code that no analysis shows, such as dynamic SQL of
// unknown origin. The request gets a backend with those values if it can move, and is not refused otherwise.
func (s *State) Presumed(v *statement.Verdict) statement.LoginValues {
	if s.pinsForUnreadableCode(v) {
		return clientValues | statement.LoginDatabase
	}
	return 0
}

func (s *State) pinsForUnreadableCode(v *statement.Verdict) bool {
	return v.RunsUnreadableCode() && !s.Silenced().Has(statement.UnseenCode)
}

const unreadableCodeWarning = "unreadable code ran on a shared connection; this application now gets connections with its own host and application names"

// RunsHere is called for a request that stays on its backend. If it runs unreadable code there without the client's
// names, the application's clients get their own names in advance from now on.
func (s *State) RunsHere(v *statement.Verdict) {
	if !s.pinsForUnreadableCode(v) {
		return
	}
	if l := s.login; s.LearnHabit(s.Lacks(statement.LoginNames)) != 0 {
		l.Policy.Warn(unreadableCodeWarning, &l.Key)
	}
}
