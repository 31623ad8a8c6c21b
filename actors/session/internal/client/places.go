package client

import (
	"net/netip"
	"slices"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/gate"
)

// places are the databases that a client uses besides the one that its login names. A value is
// replaced, never changed, and only by the goroutine that serves the client's request.
type places struct {
	all     []gate.Place // if hasHome is set, the first is the login's default database
	hasHome bool
	current string // the current database; "": that of the login
	// finishing is the transaction that was open when the client was found to have moved; 0: none.
	finishing uint64
}

// maxPlaces bounds the databases that are tracked for one transaction, besides those of its request.
const maxPlaces = 16

func (w *places) index(name string) int {
	return slices.IndexFunc(w.all, func(p gate.Place) bool { return gate.SameName(p.Name, name) })
}

func (w *places) home() []gate.Place {
	if w.hasHome {
		return w.all[:1:1]
	}
	return nil
}

func (g *Pass) loadPlaces() places {
	if w := g.places.Load(); w != nil {
		return *w
	}
	return places{}
}

// storePlaces replaces the client's places, and makes the gate check the client again.
func (g *Pass) storePlaces(w places) {
	if len(w.all) == 0 && w.finishing == 0 {
		g.places.Store(nil)
	} else {
		g.places.Store(&w)
	}
	g.passedEpoch.Store(0)
}

func (g *Pass) place(name string) gate.Place {
	return gate.Place{Name: name, Local: g.profile.host.Gate != nil && g.profile.host.Gate.Local(g.profile, name)}
}

// SetHome records the database in which the server has put the client's login.
func (g *Pass) SetHome(name string) {
	if name != "" && !gate.SameName(name, g.profile.hello.database) {
		g.storePlaces(places{all: []gate.Place{g.place(name)}, hasHome: true})
	}
}

// Database returns the client's current database as last recorded, "" for that of its login.
func (g *Pass) Database() string { return g.loadPlaces().current }

// Locate records the client's current database, and those that its request enters. "" means the login's
// database. If keep is set, earlier ones still count, because a transaction may have used them.
func (g *Pass) Locate(current string, next []string, keep bool) {
	if current != "" || len(next) > 0 || g.places.Load() != nil {
		g.relocate(current, next, keep)
	}
}

// LocateInTransaction is Locate for a request inside a transaction. The transaction may finish in
// the databases it has used, but gets an error for entering one that is paused or has moved.
func (g *Pass) LocateInTransaction(current string, next []string) *refusal.Error {
	old := g.loadPlaces()
	g.Locate(current, next, true) // must come first, so that a pause that the check misses still counts the client
	for _, place := range g.loadPlaces().all {
		if g.profile.host.Gate == nil || old.index(place.Name) >= 0 {
			continue
		}
		var e *refusal.Error
		switch v := g.profile.host.Gate.CheckPlace(g.profile, place); {
		case v.Pause != "":
			e = g.profile.Error(refusal.ClientPaused, nil, v.Pause+", and a request inside a transaction cannot wait")
		case v.Moved != "":
			e = g.profile.Error(refusal.Moved, nil, v.Moved)
		default:
			continue
		}
		g.storePlaces(old)
		return e
	}
	return nil
}

func (g *Pass) relocate(current string, next []string, keep bool) {
	old := g.loadPlaces()
	var room [maxPlaces + 2]gate.Place
	w := places{all: append(room[:0], old.home()...), hasHome: old.hasHome}
	if keep {
		w.all, w.finishing = append(room[:0], old.all...), old.finishing
	}
	isHome := func(name string) bool {
		return name == "" || gate.SameName(name, g.profile.hello.database) || old.hasHome && old.index(name) == 0
	}
	for _, name := range append([]string{current}, next...) {
		switch i := old.index(name); {
		case isHome(name), w.index(name) >= 0:
		case i >= 0:
			w.all = append(w.all, old.all[i])
		default:
			w.all = append(w.all, g.place(name))
		}
	}
	if extra := len(w.all) - maxPlaces - len(next); extra > 0 {
		w.all = slices.Delete(w.all, 1, 1+extra)
	}
	if isHome(current) {
		current = ""
	}
	if current != old.current || w.finishing != old.finishing || !slices.Equal(w.all, old.all) {
		g.storePlaces(places{slices.Clone(w.all), old.hasHome, current, w.finishing})
	}
}

// Subject describes the client for the gate. Any goroutine may call it.
func (g *Pass) Subject() gate.Client {
	address, _ := netip.ParseAddr(g.profile.IP())
	h := g.profile.loadHandshake()
	return gate.Client{User: h.user, UserAlias: h.userAlias(), App: h.app, Address: address, Database: h.database, Others: g.loadPlaces().all}
}
