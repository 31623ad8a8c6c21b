package session

import (
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/login"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/tds"
)

// This file passes a client's credentials from one process of a node to the next.

// ticketExporter is a credential.Credential that can be sent to another process. An access token cannot.
type ticketExporter interface{ Export() *passed.Ticket }

// ticketImporter is a credential.Authenticator that accepts such credentials.
type ticketImporter interface {
	Import(*passed.Identity) (credential.Credential, error)
}

// passedProof is the credential.Login.Proof of a Kerberos ticket from another process. No real login has it.
const passedProof = "passed"

// credentialStayReason returns the Stay.Reason of a client whose credential cannot be sent to another process, or "".
func (s *Server) credentialStayReason(c *client.Conn) string {
	own := s.identified.of(c)
	if own == nil || own.mapped != nil {
		return ""
	}
	switch newest, _ := own.holder.Load().Newest(time.Now()); newest.(type) {
	case ticketExporter:
		return ""
	case nil:
		return stayCredentialExpired
	}
	return stayAccessToken
}

// exportIdentity returns a client's authenticated identity, for another process. It returns nil for a client
// that logged in with a password.
func (s *Server) exportIdentity(c *client.Conn) (*passed.Identity, error) {
	own := s.identified.of(c)
	if own == nil {
		return nil, nil
	}
	id := own.mapped
	var ticket *passed.Ticket
	if id == nil {
		holder := own.holder.Load()
		id = new(holder.Identity())
		newest, _ := holder.Newest(time.Now())
		if e, ok := newest.(ticketExporter); ok {
			ticket = e.Export()
		}
		if ticket == nil {
			return nil, errors.New("the client's credential cannot pass")
		}
	}
	return &passed.Identity{Name: id.Name, Alias: id.Alias, Key: id.Key, Foreign: id.Foreign, Groups: id.Groups, Ticket: ticket}, nil
}

// passedLogin is the login of an arriving client.
type passedLogin struct {
	txpool.Login
	stored   tds.Login7           // the login with which the client's backends are opened
	identity *credential.Identity // nil for a login with a password
}

// importLogin derives the pool key, digest and recovery keys as requestBackend would, so that this
// process's configuration applies. It does not authenticate the client again.
func (s *Server) importLogin(r *Routing, b *Bucket, p *passed.Client) (*passedLogin, error) {
	hello, err := tds.DecodeLogin7(p.Login.Stored)
	if err != nil {
		return nil, passed.NotUnderstood("login")
	}
	if p.Login.Mapped != r.Mapping.On {
		return nil, errors.New("auth.mode has changed since the client's login")
	}
	hello.AppName = p.Connection.App
	hello.HostName = p.Connection.Host
	hello.ClientPID = p.Login.ProcessID
	l := &passedLogin{Login: txpool.Login{Login7: &hello, Match: s.Match, Mapped: p.Login.Mapped}}
	if id := p.Identity; id != nil {
		l.identity = &credential.Identity{Name: id.Name, Alias: id.Alias, Key: id.Key, Foreign: id.Foreign, Groups: id.Groups}
	}
	holder, allowed := login.Remap(&r.Mapping, p.Connection.User, l.identity, &hello, b.target())
	if !allowed {
		return nil, fmt.Errorf("%w: auth.users does not allow it to use bucket %s", errRefused, b.ID)
	}
	if l.identity != nil && !l.Mapped {
		ticket, err := importTicket(r, p.Identity)
		if err != nil {
			return nil, err
		}
		holder = s.holders.Of(b.ID, *l.identity)
		holder.Keep(ticket, s.Credentials.Digest("", identityUser(*l.identity), passedProof))
	}
	l.stored, l.Key = backend.Request(&hello, s.Match)
	backend.ForTransactionPooling(&l.stored, &l.Key)
	l.Key.Holder = holder
	l.Digest = s.Credentials.Digest(b.ID, hello.UserName, hello.Password)
	if holder != nil {
		_, l.Digest = holder.Newest(time.Now())
	}
	switch {
	case s.Recovery == nil, p.Recovery == nil:
	case l.identity != nil:
		l.Recovery = s.identityRecovery(b.ID, *l.identity, p.Connection.Database)
	case !l.Mapped: // the keys need the client's own password, which mapped mode does not store
		l.Recovery = s.Recovery.Bind(recovery.Login{Bucket: b.ID, User: p.Connection.User, Password: hello.Password, Database: p.Connection.Database})
	}
	return l, nil
}

func importTicket(r *Routing, id *passed.Identity) (credential.Credential, error) {
	for _, a := range r.Authenticators {
		if importer, ok := a.(ticketImporter); ok && id.Ticket != nil {
			return importer.Import(id)
		}
	}
	return nil, errors.New("pooling of Windows logins is not configured")
}
