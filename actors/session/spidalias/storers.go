package spidalias

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// A stored alias names no session on the server. So a program that tests the owners of stored IDs would take every owner
// for dead, even if that program has no alias itself. The fleet therefore knows which applications store aliases.

// Application identifies the programs with one login and application name.
type Application struct{ user, name string }

// ApplicationOf returns the Application of a login.
func ApplicationOf(user, name string) Application { return Application{strings.ToLower(user), name} }

// mark stands for a group of applications. It is a 64-bit hash in hexadecimal, so that no name leaves the process.
type mark string

const markLength = 16

func markOf(parts ...string) mark {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return mark(hex.EncodeToString(sum[:markLength/2]))
}

// The groups that an application belongs to. The wider ones keep the number of marks bounded: forgetting an application
// instead would give wrong results.
func (a Application) exactMark() mark { return markOf("exact", a.user, a.name) }
func (a Application) loginMark() mark { return markOf("login", a.user) }
func (a Application) nameMark() mark  { return markOf("name", a.name) }
func everyMark() mark                 { return markOf("all") }

const (
	// maxPerLogin keeps a program that puts a process ID in its name from using up the marks of other logins.
	maxPerLogin = 256
	// maxExact is reached if one program has a login for each tenant. Further marks then cover its name.
	maxExact = 4096
	// maxOwn and maxKnown limit the marks of this process, and of all processes.
	maxOwn, maxKnown = 2 * maxExact, 32 * maxExact
)

// storers has the marks of the applications whose clients have stored an alias. Pool.mu guards it.
type storers struct {
	known   map[mark]bool  // the marks of this process, and of all others that it has heard from
	own     map[mark]bool  // those of this process
	text    string         // own, as Holdings.Storers
	byLogin map[string]int // how many of own are exact marks of each login
}

func newStorers() storers {
	return storers{known: map[mark]bool{}, own: map[mark]bool{}, byLogin: map[string]int{}}
}

func covers(set map[mark]bool, a Application) bool {
	return len(set) > 0 && slices.ContainsFunc([]mark{a.exactMark(), a.loginMark(), a.nameMark(), everyMark()}, func(m mark) bool { return set[m] })
}

// add returns false if this process has already marked a.
func (s *storers) add(a Application) bool {
	var m mark
	switch {
	case covers(s.own, a):
		return false
	case len(s.own) >= maxOwn:
		m = everyMark()
	case s.byLogin[a.user] >= maxPerLogin:
		m = a.loginMark()
	case len(s.own) >= maxExact:
		m = a.nameMark()
	default:
		m = a.exactMark()
		s.byLogin[a.user]++
	}
	s.own[m], s.known[m] = true, true
	s.text += string(m)
	return true
}

func (s *storers) learn(text string) {
	for ; len(text) >= markLength; text = text[markLength:] {
		switch m := text[:markLength]; {
		case s.known[mark(m)]:
		case len(s.known) >= maxKnown:
			s.known[everyMark()] = true
			return
		default:
			s.known[mark(strings.Clone(m))] = true
		}
	}
}

// NoteStored records that a client of an application has sent its alias to the server.
func (b *Bucket) NoteStored(a Application) {
	if b == nil {
		return
	}
	p := b.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.storers.add(a) {
		p.Wake()
	}
}

// Stores reports whether any process is known to have called NoteStored for an application.
func (b *Bucket) Stores(a Application) bool {
	if b == nil {
		return false
	}
	p := b.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	return covers(p.storers.known, a)
}

// LearnStorers adds the applications in another process's holdings.
func (p *Pool) LearnStorers(h *Holdings) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.storers.learn(h.Storers)
}
