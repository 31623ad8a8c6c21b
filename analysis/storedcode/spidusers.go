package storedcode

import (
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
)

// A client that fetches @@SPID gets the server's number if any code of its database uses that number too. The search
// looks for one such definition, as it does for a call of HOST_NAME().

const spidWord = "@@spid"

// spidUser is a definition that pins its callers for @@SPID.
type spidUser struct {
	found bool
	name  string // the module or table; "" if the name is unknown
}

func (u spidUser) mayBe(k objectKey) bool {
	return u.found && (u.name == "" || namePartHash(u.name) == k.name)
}

func pinsForSPID(definition string) bool {
	return strings.Contains(strings.ToLower(definition), spidWord) && statement.PinsForSPID(definition)
}

// findSPIDUser decides whether any of the definitions that mention @@SPID depends on it.
func (r *searchResult) findSPIDUser(ask queryFunc, database string) error {
	for _, name := range slices.Sorted(maps.Keys(r.uses)) {
		if r.uses[name]&statement.BySPID != 0 {
			r.spidUser = spidUser{true, name}
			return nil
		}
	}
	if !r.mentionsSPID {
		return nil
	}
	name, found, err := callerSearch{database: database, forSPID: true}.run(ask)
	if err != nil && transient(err) {
		return err
	}
	r.spidUser = spidUser{found || err != nil, strings.Clone(name)}
	return nil
}

// UsesSPID reports whether code of the client's database is known to depend on the server's @@SPID.
func (k *Client) UsesSPID() bool {
	if k.view == nil {
		return false
	}
	n := k.view.current.Load().names.Load()
	return n != nil && n.usesSPID
}
