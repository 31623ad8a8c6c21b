package kerberos

import (
	"errors"
	"strings"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/internal/passed"
)

// Export returns the user's ticket for another process of the node, or nil if there is none.
func (i initiator) Export() *passed.Ticket {
	u := i.user
	if u == nil {
		return nil
	}
	encrypted, err := u.userTicket.Marshal()
	if err != nil {
		return nil
	}
	return &passed.Ticket{
		Account: i.account.Keytab().Principal(), Key: u.Key, SID: u.SID, Expires: u.Expires, Encrypted: encrypted,
		NameType: u.principal.name.NameType, Name: u.principal.name.NameString, Realm: u.principal.realm,
	}
}

// Import returns the credential of a user whose ticket another process of the node has accepted and
// delegated. The KDC checks the ticket again before each delegation.
func (a *Authenticator) Import(id *passed.Identity) (credential.Credential, error) {
	t := id.Ticket
	if !strings.EqualFold(t.Account, a.Account.Keytab().Principal()) {
		return nil, errors.New("the client's ticket is for another service account")
	}
	u := &Client{Name: id.Name, Alias: id.Alias, SID: t.SID, Groups: id.Groups, Key: t.Key, Expires: t.Expires, forwardable: true}
	u.principal.name.NameType = t.NameType
	u.principal.name.NameString = t.Name
	u.principal.realm = t.Realm
	if u.userTicket.Unmarshal(t.Encrypted) != nil {
		return nil, passed.NotUnderstood("Kerberos ticket")
	}
	return initiator{a.Account, u}, nil
}
