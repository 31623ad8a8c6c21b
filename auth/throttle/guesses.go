package throttle

import (
	"slices"
	"time"
)

// Fingerprint distinguishes the passwords of one source. It is a part of a keyed hash, from which the password
// cannot be read.
type Fingerprint uint32

// maxRemembered limits the wrong passwords that Guesses remembers. The least recently rejected one gives way.
const maxRemembered = 8

// Guesses counts the failed logins of one user from one address. Repeating a wrong password guesses nothing, so the
// repetitions throttle only that password. A program with an outdated password therefore locks nobody out. The zero
// value has no failures.
type Guesses struct {
	distinct Failures
	wrong    []wrongPassword // the most recently rejected is last
}

type wrongPassword struct {
	fingerprint Fingerprint
	Failures
}

// find drops the failures that have expired, and returns the index of p in g.wrong, or -1.
func (g *Guesses) find(p Fingerprint, now time.Time) int {
	if g.distinct.Expired(now) {
		g.distinct = Failures{}
	}
	g.wrong = slices.DeleteFunc(g.wrong, func(w wrongPassword) bool { return w.Expired(now) })
	return slices.IndexFunc(g.wrong, func(w wrongPassword) bool { return w.fingerprint == p })
}

// Blocks reports whether an attempt with password p must be rejected now.
func (g *Guesses) Blocks(p Fingerprint, limit int, now time.Time) bool {
	i := g.find(p, now)
	return g.distinct.Blocks(limit, now) || i >= 0 && g.wrong[i].Blocks(limit, now)
}

// Start records that an attempt is being checked; see Failures.Start.
func (g *Guesses) Start(p Fingerprint, limit int, now time.Time) {
	if i := g.find(p, now); i >= 0 {
		g.wrong[i].Start(limit, now)
	} else {
		g.distinct.Start(limit, now)
	}
}

// Add records a failure.
func (g *Guesses) Add(p Fingerprint, now time.Time) {
	w := wrongPassword{fingerprint: p}
	if i := g.find(p, now); i >= 0 {
		w = g.wrong[i]
		g.wrong = slices.Delete(g.wrong, i, i+1)
	} else {
		g.distinct.Add(now)
	}
	w.Add(now)
	if len(g.wrong) == maxRemembered {
		g.wrong = slices.Delete(g.wrong, 0, 1)
	}
	g.wrong = append(g.wrong, w)
}

// Accept resets the counts after a successful login. The other passwords stay known, so that they do not count again.
func (g *Guesses) Accept(p Fingerprint) {
	g.distinct = Failures{}
	g.wrong = slices.DeleteFunc(g.wrong, func(w wrongPassword) bool { return w.fingerprint == p })
	for i := range g.wrong {
		g.wrong[i].Failures = Failures{retryAt: g.wrong[i].retryAt}
	}
}

// Expired reports whether all failures should be forgotten.
func (g *Guesses) Expired(now time.Time) bool {
	return g.distinct.Expired(now) && !slices.ContainsFunc(g.wrong, func(w wrongPassword) bool { return !w.Expired(now) })
}
