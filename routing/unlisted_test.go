package routing

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestNamesThatUseAFallbackReachOtherNodes(t *testing.T) {
	fleet := new(memoryStore)
	first, second := startLive(t, tenants, nil, nil), startLive(t, tenants, nil, nil)
	for _, database := range []string{"unlisted", "x"} {
		first.o.Sessions.Routing.Load().Directory.Accepted(&tds.Login7{Database: database})
	}
	for _, l := range []*Live{first, second} {
		err := l.mergeUnlisted(t.Context(), fleet)
		if err != nil {
			t.Fatal(err)
		}
	}
	_, stored := second.unlisted.Has(second.Table().Router.Config().Directory.Key, "UNLISTED")
	if !stored || second.unlisted.Len() != 1 {
		t.Errorf("the second node has %d names, and has the unlisted one: %v", second.unlisted.Len(), stored)
	}
}
