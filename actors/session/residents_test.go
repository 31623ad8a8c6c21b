package session

import (
	"slices"
	"sync"
	"testing"

	"sluice.internal/sluice.git/actors/session/resident"
)

func TestResidentsAreSelectedByAnyOfTheirDatabases(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n, _, _ := startPrepared(t, 2)
		var reported sync.Map
		n.srv.NamesUsed = func(n resident.Names) { reported.Store(n.Database, true) }
		entering, staying := n.connect(credentials()), n.connect(credentials())
		query(t, staying, "CREATE DATABASE entered")
		query(t, entering, "USE entered")
		query(t, entering, "SELECT 1")
		for database, want := range map[string]int{"db": 2, "entered": 1, "unused": 0} {
			got := n.srv.ResidentsWith(func(n resident.Names) bool { return n.Database == database })
			hasEntered := slices.ContainsFunc(got, func(c resident.Client) bool { return slices.Contains(c.Entered, "entered") })
			if len(got) != want || hasEntered != (want > 0) {
				t.Errorf("%s: %+v", database, got)
			}
			if _, ok := reported.Load(database); ok != (want > 0) {
				t.Errorf("%s was reported: %t", database, ok)
			}
		}
	})
}
