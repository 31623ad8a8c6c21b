package login

import (
	"testing"

	"sluice.internal/sluice.git/auth/credential"
)

func TestOnlyTheNodesDomainIsMappedByAlias(t *testing.T) {
	m := Mapping{Identities: []Account{{Principal: `corp\bob`}}}
	for name, foreign := range map[string]bool{"bob@CORP.TEST": false, "bob@OTHER.TEST": true} {
		if _, ok := m.byIdentity(&credential.Identity{Name: name, Alias: `CORP\bob`, Foreign: foreign}); ok == foreign {
			t.Errorf("%s is mapped: %v", name, ok)
		}
	}
}
