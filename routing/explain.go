package routing

import (
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/rules"
)

// Explain returns the kind of routing rule that chooses a client's bucket. If the client keeps that bucket only
// until an operator confirms a removal from the mapping, removed is the removed name.
func (t *Table) Explain(who session.Client) (by rules.RoutedBy, removed string) {
	l := configs.Login{
		ServerName: session.ServerHost(who.Server), Database: who.Database, User: who.User, UserAlias: who.UserAlias, AppName: who.App, ReadOnly: who.ReadOnly,
	}
	by = t.Resolve(l).By
	if by == rules.ByDatabaseList && t.Keeps(l.Database) {
		return by, l.Database
	}
	if by != rules.ByDirectory {
		return by, ""
	}
	name := t.Router.Config().Directory.Key.Of(l)
	if _, found := t.Directory.Lookup()(name); !found {
		name = l.UserAlias
	}
	if t.Mapping().IsMissing(name) {
		return by, name
	}
	return by, ""
}
