package client

import (
	"slices"

	"sluice.internal/sluice.git/actors/session/internal/gate"
	"sluice.internal/sluice.git/internal/refusal"
)

// places lists the databases that a client uses besides the one that its login names. A stored
// value is immutable. Only the goroutine that serves the client's request may store a new one.
type places struct {
	all       []gate.Place // the databases; if hasHome is set, the first is the login's default
	hasHome   bool
	current   string // the current database; "" means the login's database
	finishing finishingTransaction
}

// finishingTransaction is the one transaction that a moved client may still finish on its old server. See
// Pass.CheckTransaction. Each field is 0 until it is known.
type finishingTransaction struct {
	descriptor uint64
	serverID   int64 // its CURRENT_TRANSACTION_ID(), in TDS 7.1
}

// maxPlaces bounds the databases that are tracked for one transaction, in addition
// to those that the current request uses.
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

// storePlaces replaces the client's list of databases, and forces a new check for pauses and moves.
func (g *Pass) storePlaces(w places) {
	for _, place := range w.all {
		g.conn.host.reportNames(Client{Database: place.Name})
	}
	if len(w.all) == 0 && w.finishing == (finishingTransaction{}) {
		g.places.Store(nil)
	} else {
		g.places.Store(&w)
	}
	g.passedEpoch.Store(0)
}

func (g *Pass) place(name string) gate.Place {
	return gate.Place{Name: name, Local: g.conn.host.Gate != nil && g.conn.host.Gate.Local(&g.conn.Profile, name)}
}

// SetHome records the database in which the server has put the client's login.
func (g *Pass) SetHome(name string) {
	if name != "" && !gate.SameName(name, g.conn.hello.database) {
		g.storePlaces(places{all: []gate.Place{g.place(name)}, hasHome: true})
	}
}

// Database returns the client's current database as last recorded, "" for that of its login.
func (g *Pass) Database() string { return g.loadPlaces().current }

// Locate records the client's current database, and those that its request
// switches to. "" means the login's database. If the keep flag is set, earlier
// databases still count, because a transaction may have used them.
func (g *Pass) Locate(current string, next []string, keep bool) {
	if current != "" || len(next) > 0 || g.places.Load() != nil {
		g.relocate(current, next, keep)
	}
}

// LocateInTransaction is Locate for a request inside a transaction. The transaction may finish in
// the databases it has used, but gets an error for entering one that is paused or has moved.
func (g *Pass) LocateInTransaction(current string, next []string) *refusal.Error {
	old := g.loadPlaces()
	// Record the databases before the check, so that a pause that begins after the
	// check still counts this client.
	g.Locate(current, next, true)
	for _, place := range g.loadPlaces().all {
		if g.conn.host.Gate == nil || old.index(place.Name) >= 0 {
			continue
		}
		var e *refusal.Error
		switch v := g.conn.host.Gate.CheckPlace(&g.conn.Profile, place, g.conn.Usage.Lease()); {
		case v.Pause != "":
			e = g.conn.Error(refusal.ClientPaused, nil, v.Pause+", and a request inside a transaction cannot wait")
		case v.Moved != "":
			e = g.conn.Error(refusal.Moved, nil, v.Moved)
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
		return name == "" || gate.SameName(name, g.conn.hello.database) || old.hasHome && old.index(name) == 0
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

// Places returns the databases that the client uses besides that of its login. Any goroutine may call it.
func (g *Pass) Places() []gate.Place { return g.loadPlaces().all }

// Subject describes the client for matching against pauses and moves. Any goroutine may call it.
func (g *Pass) Subject() gate.Client {
	h := g.conn.loadHandshake()
	return gate.Client{
		User: h.user, UserAlias: h.userAlias(), App: h.app, Server: h.serverName(), Address: g.conn.parsedIP(), Database: h.database, Others: g.Places(),
	}
}
