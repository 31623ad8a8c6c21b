package node

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/rules"
)

// clientTermsFunc returns a function that looks up a client's limits, access restrictions and fairness
// tenant. It returns nil if the configuration has none of these. verifiesNames is true if the node
// verifies the names of Windows or Entra ID accounts, so that the users list applies to them too.
func clientTermsFunc(r *rules.Router, verifiesNames bool) func(session.Client) session.Terms {
	c := r.Config()
	bounded := c.Fairness.Tenant != configs.TenantOff || c.Clients.MaxPerAddress > 0 || c.Clients.LoginsPerAddress > 0
	for _, u := range c.Users {
		bounded = bounded || len(u.Buckets)+len(u.Databases)+len(u.Certificate)+u.MaxConnections+u.MaxClients+u.LoginsPerSecond > 0
	}
	ignoresErrors := ignoresErrorsFunc(r)
	if !bounded && ignoresErrors == nil {
		return nil
	}
	var accounts []configs.UserRule
	if verifiesNames {
		accounts = accountRules(r)
	}
	return func(who session.Client) session.Terms {
		t := session.Terms{AddressClients: c.Clients.MaxPerAddress, AddressLogins: c.Clients.LoginsPerAddress}
		t.IgnoresErrors = ignoresErrors != nil && ignoresErrors(who)
		if name, ok := tenantName(c.Fairness.Tenant, who); ok {
			t.Tenant.Name = name
			t.Tenant.Weight, t.Tenant.Most = r.AccountTerms(name, who.UserAlias)
		}
		if i := r.MatchAccount(who.User, who.UserAlias); i >= 0 {
			u := c.Users[i]
			t.Certificate = u.Certificate
			t.Forbidden = !u.MayUse(who.Bucket, who.Database)
			t.UserClients, t.UserLogins = u.MaxClients, u.LoginsPerSecond
			t.User = bucket.Tenant{Name: bucket.FoldName(who.User), Most: u.MaxConnections}
		}
		if who.User == "" { // an unnamed client, such as one using NTLM, could be any of the accounts
			t.Forbidden = t.Forbidden || slices.ContainsFunc(accounts, func(u configs.UserRule) bool {
				return !u.MayUse(who.Bucket, who.Database) || u.Certificate != "" && u.Certificate != t.Certificate
			})
		}
		return t
	}
}

// ignoresErrorsFunc returns a function that looks up a client's ignores_errors, or nil if it is set nowhere.
func ignoresErrorsFunc(r *rules.Router) func(session.Client) bool {
	c, buckets := r.Config(), map[string]bool{}
	for _, b := range c.Buckets {
		if b.IgnoresErrors {
			buckets[configs.FoldName(b.ID)] = true
		}
	}
	if len(buckets) == 0 && !slices.ContainsFunc(c.Routes, func(r configs.Route) bool { return r.IgnoresErrors != nil }) {
		return nil
	}
	return func(who session.Client) bool {
		// A route's ignores_errors describes the application, so it applies even while the client is still on
		// another bucket.
		if i := matchRoute(r, who); i >= 0 && c.Routes[i].IgnoresErrors != nil {
			return *c.Routes[i].IgnoresErrors
		}
		return buckets[configs.FoldName(who.Bucket)]
	}
}

// matchRoute returns the index of the route that supplies a client's options, or -1.
func matchRoute(r *rules.Router, who session.Client) int {
	return r.MatchRoute(configs.Login{
		ServerName: session.ServerHost(who.Server), Database: who.Database, User: who.User, UserAlias: who.UserAlias, AppName: who.App, ReadOnly: who.ReadOnly,
	})
}

// accountRules returns the entries of the users list that could apply to a Windows or Entra ID
// account: those whose name contains @, \ or a wildcard. It stops before the first entry that matches
// everyone.
func accountRules(r *rules.Router) []configs.UserRule {
	rules := r.Config().Users
	if everyone := r.MatchUser(""); everyone >= 0 {
		rules = rules[:everyone]
	}
	return slices.DeleteFunc(slices.Clone(rules), func(u configs.UserRule) bool { return !strings.ContainsAny(u.User, `@\*?`) })
}

// tenantName returns the name of a client's tenant; ok is false if there are no tenants.
func tenantName(by configs.TenantBy, who session.Client) (name string, ok bool) {
	switch by {
	case configs.TenantUser:
		name = who.User
	case configs.TenantDatabase:
		name = who.Database
	case configs.TenantApplication:
		name = who.App
	case configs.TenantAddress:
		name = who.Address
	case configs.TenantServerName:
		name = session.ServerHost(who.Server)
	default:
		return "", false
	}
	return bucket.FoldName(name), true
}
