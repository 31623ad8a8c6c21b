package clientcensus

import (
	"fmt"
	"testing"

	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/routing/directory"
)

func scopeOf(name string) routing.Scope {
	return routing.Scope{Names: map[string]bool{directory.Fold(name): true}, OnlyGroups: true}
}

func TestUsedNamesMissesNoKeyOfAClient(t *testing.T) {
	used := new(UsedNames)
	used.Add(resident.Names{Database: "Cafe\u0301", User: "Anna", UserAlias: `CORP\anna`, Server: `tcp:Host.example,1433`})
	for _, name := range []string{"CAFÉ", "anna", `corp\ANNA`, "host.example"} {
		if !used.mayCover(scopeOf(name)) {
			t.Errorf("%s is missing", name)
		}
	}
	if !used.mayCover(routing.Scope{All: true}) {
		t.Error("a scope of all logins covers no client")
	}
}

func TestNewTenantsRarelyNeedTheListOfSessions(t *testing.T) {
	const tenants, added = 300_000, 10_000
	used, lists := new(UsedNames), 0
	for i := range tenants {
		used.Add(resident.Names{Database: fmt.Sprint("db", i), User: fmt.Sprint("user", i)})
	}
	for i := range added {
		if used.mayCover(scopeOf(fmt.Sprint("db", tenants+i))) {
			lists++
		}
	}
	if lists > added/50 {
		t.Errorf("%d of %d new tenants need the list", lists, added)
	}
	counter := &Counter{Used: new(UsedNames)} // without Sessions, a list would panic
	if found := counter.local(scopeOf("new")); len(found.Groups) > 0 {
		t.Errorf("found %v", found.Groups)
	}
}
