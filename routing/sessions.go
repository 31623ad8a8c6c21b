package routing

import (
	"sluice.internal/sluice.git/routing/directory"
	"sluice.internal/sluice.git/tds"
)

// sessionDirectory adapts directory.Logins to the sessions.
type sessionDirectory struct{ directory.Logins }

func (d sessionDirectory) Reread(l *tds.Login7) func() bool { return d.Logins.Reread(Login(l)) }

func (d sessionDirectory) Accepted(l *tds.Login7) { d.Logins.Accepted(Login(l)) }

func (d sessionDirectory) Unreadable() bool { return d.Rereader.LastReadFailed() }
