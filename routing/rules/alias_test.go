package rules

import (
	"testing"

	"sluice.internal/sluice.git/configs"
)

func TestRulesMatchBothSpellingsOfAnAccount(t *testing.T) {
	bob := configs.Login{User: "bob@CORP.TEST", UserAlias: `CORP\bob`}
	for patterns, want := range map[[2]string]int{
		{`corp\BOB`, "bob@CORP.TEST"}: 0,
		{"bob@corp.test", `CORP\bob`}: 0,
		{`CORP\*`, "*"}:               0,
		{`OTHER\bob`, `*\bob`}:        1,
		{"corp*", "*bob"}:             -1,
	} {
		c := &configs.Config{Fairness: configs.Fairness{Tenant: configs.TenantUser}}
		for i, p := range patterns {
			c.Routes, c.Users = append(c.Routes, configs.Route{User: p}), append(c.Users, configs.UserRule{User: p})
			c.Fairness.Tenants = append(c.Fairness.Tenants, configs.TenantRule{Tenant: p, Weight: i + 2})
		}
		r := NewRouter(c)
		weight, _ := r.AccountTerms(bob.User, bob.UserAlias)
		if got := [3]int{r.MatchRoute(bob), r.MatchAccount(bob.User, bob.UserAlias), weight - 2}; got != [3]int{want, want, want} || c.Routes[0].Matches(bob) != (want == 0) {
			t.Errorf("%q: the route, user and tenant are %v, want %d", patterns, got, want)
		}
	}
	r := NewRouter(&configs.Config{Buckets: []configs.Bucket{{ID: "b"}}, Directory: configs.Directory{Key: configs.DirectoryByUser}})
	if d := r.Route(bob, func(name string) (string, bool) { return "b", name == bob.UserAlias }); d.By != ByDirectory {
		t.Errorf("the directory was not used: %+v", d)
	}
}
