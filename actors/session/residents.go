package session

import (
	"cmp"
	"crypto/tls"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/internal/gate"
	"sluice.internal/sluice.git/actors/session/internal/login"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Residents lists the process's connected clients: those whose logins have been routed, and those of the
// console.
func (s *Server) Residents() []resident.Client {
	return s.ResidentsWith(func(resident.Names) bool { return true })
}

// ResidentsWith lists the Residents whose names match, with the database of their login or one that they have entered.
// Each change of the directory calls it on every node, so it reads little of the other clients and allocates nothing for them.
func (s *Server) ResidentsWith(match func(resident.Names) bool) (all []resident.Client) {
	routing := s.Routing.Load()
	s.sessions.each(func(m member) {
		who, places := m.conn.Client(), m.conn.Pass.Places()
		names := residentNames(who)
		matchesIn := func(place gate.Place) bool {
			entered := names
			entered.Database = place.Name
			return match(entered)
		}
		if !match(names) && !slices.ContainsFunc(places, matchesIn) {
			return
		}
		c := resident.Client{
			ID: uint64(m.ref.ID()), Console: m.conn.Service().Traits().Console,
			Login: resident.Login{Names: names, Bucket: who.Bucket, Security: m.conn.Security()},
		}
		if who.Bucket == "" && !c.Console {
			return
		}
		c.Pooled = m.conn.Service().Traits().LeasesPerRequest
		lease := m.conn.Usage.Lease()
		c.Leased = lease.Asked
		c.OnFormerServer = routing.standingOf(who.Bucket, lease) == backend.FormerServer
		for _, place := range places {
			if !place.System() {
				c.Entered = append(c.Entered, place.Name)
			}
		}
		all = append(all, c)
	})
	return all
}

func residentNames(who Client) resident.Names {
	return resident.Names{User: who.User, UserAlias: who.UserAlias, Database: who.Database, App: who.App, Server: who.Server, ReadOnly: who.ReadOnly}
}

// Judge applies the current configuration to a client that is connected already, possibly to another
// process. It does not check credentials again.
func (s *Server) Judge(l resident.Login) (v resident.Verdict) {
	r := s.Routing.Load()
	who := Client{User: l.User, UserAlias: l.UserAlias, Database: l.Database, App: l.App, Server: l.Server, ReadOnly: l.ReadOnly}
	who.Bucket = r.mapping(who)(who.Database)
	if b := r.Buckets[cmp.Or(who.Bucket, l.Bucket)]; b != nil {
		v.Server = b.Server
	}
	var terms Terms
	if r.Terms != nil {
		terms = r.Terms(who)
	}
	switch {
	case who.Bucket == "":
		v.Refusal = "no route matches the login"
	case terms.Forbidden, terms.Certificate != "" && l.Security&resident.Certified == 0:
		v.Refusal = "the users list does not allow the login"
	case r.Mapping.On && l.Security&resident.Identified == 0 && !r.hasMappedAccount(who):
		v.Refusal = "auth.users does not allow the login"
	default:
		v.Refusal = s.tlsPolicy().Refusal(l.Security)
	}
	return v
}

func (r *Routing) hasMappedAccount(who Client) bool {
	_, ok := login.Remap(&r.Mapping, who.User, nil, new(tds.Login7), login.Target{Bucket: who.Bucket})
	return ok
}

func (s *Server) tlsPolicy() resident.Policy {
	p := resident.Policy{Required: s.Encryption == tds.OfferRequired, Full: s.Encryption == tds.OfferFull}
	if c := s.TLS(); c != nil {
		p.Certificate = c.ClientAuth == tls.RequireAndVerifyClientCert
		p.MinVersion = c.MinVersion
	}
	return p
}

// DrainResident starts to drain one client, with the given deadline. If the deadline has passed, it
// disconnects the client immediately.
func (s *Server) DrainResident(c resident.Client, deadline time.Time) {
	switch m, ok := s.sessions.get(actor.ID(c.ID)); {
	case !ok:
	case !time.Now().After(deadline):
		m.conn.Drain(refusal.Draining, deadline)
	case !refuseWaiting(m, refusal.Draining):
		s.kill(m.ref, refusal.Draining)
	}
}

// HoldResidents makes the clients with these names wait as if paused, and resumes the clients that only an
// earlier call named. The map must not change afterwards.
func (s *Server) HoldResidents(misrouted map[resident.Names]bool) {
	(*serverGate)(s).advance(func(st *gateState) { st.misrouted = misrouted })
}

// misroutedReason returns why HoldResidents holds a client that has entered the given databases, or "".
func (st *gateState) misroutedReason(who Client, entered ...gate.Place) string {
	names := residentNames(who)
	held := st.misrouted[names]
	for _, place := range entered {
		names.Database = place.Name
		held = held || st.misrouted[names]
	}
	if !held {
		return ""
	}
	return "the client belongs to the node's previous process, whose routes are out of date; see sluice status"
}
