// Package onlookers decides, for session pooling, who may reuse the backend of a client that has left. A
// reset neither changes the process ID of a server session nor removes it from sysprocesses. That matters only
// in a database whose programs or stored code look at those values, so others keep their fast login.
//
// Requests show what programs look at. For stored code, a backend is asked for a survey before it returns
// to the pool.
package onlookers

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// Reads is a set of things that programs or stored code look at.
type Reads uint8

// The bits of Reads.
const (
	ProcessID     Reads = 1 << iota // so a backend may serve only the process for which it logged in
	OtherSessions                   // so a backend must end with its client
)

// Of returns what code reads, given the login values that it reads of its own session.
func Of(own statement.LoginValues, others statement.OtherSessions) (r Reads) {
	if own&statement.LoginProcessID != 0 {
		r |= ProcessID
	}
	if others != 0 {
		r |= OtherSessions
	}
	return r
}

const (
	// maxEntries limits each table of a Registry. The least recently used entry is evicted.
	maxEntries = 16 << 10
	// surveyInterval is the least time between surveys of a login and database. After a slow survey,
	// the pause is surveyPauseFactor times its duration.
	surveyInterval    = 10 * time.Second
	surveyPauseFactor = 50
)

// Registry is what a node has learned about the databases of one bucket. The zero value is ready for concurrent use.
type Registry struct {
	// Trusting turns the surveys off, for an operator who trusts stored code.
	Trusting atomic.Bool

	listers atomic.Pointer[[]string] // in lower case; see listers.go

	mu        sync.Mutex
	requested *lru.Cache[Scope, Reads] // what requests have read
	surveys   *lru.Cache[login, *survey]
}

// Scope is the sessions of either a database or a user.
type Scope struct{ Database, User string }

// SeenFrom returns the sessions that a client is assumed to look for. A program may open a connection to
// master just for that purpose.
func SeenFrom(database, user string) Scope {
	if strings.EqualFold(database, "master") {
		return Scope{User: user}
	}
	return Scope{Database: database}
}

func (s Scope) folded() Scope { return Scope{strings.ToLower(s.Database), strings.ToLower(s.User)} }

// login is a user and the database that it names.
type login struct{ user, database string }

func loginOf(k *backend.Key) login { return login{k.User, strings.ToLower(k.Database)} }

// survey is what is known of the stored code that a login can see.
type survey struct {
	stamp   string
	reads   Reads
	listers []string
	watched time.Time // since when requests are searched for the login's listers; zero if it has none
	due     time.Time
	running chan struct{} // closed at the end of the current survey; nil if there is none
}

func (r *Registry) lock() (unlock func()) {
	r.mu.Lock()
	if r.surveys == nil { // New fails only for a size below 1
		r.requested, _ = lru.New[Scope, Reads](maxEntries)
		r.surveys, _ = lru.New[login, *survey](maxEntries)
	}
	return r.mu.Unlock
}

// known returns what is read of the sessions with a pool key. database is the key's, or the one that the server chose.
func (r *Registry) known(k *backend.Key, database string) Reads {
	defer r.lock()()
	reads, _ := r.requested.Get(Scope{Database: database}.folded())
	ofUser, _ := r.requested.Get(Scope{User: k.User}.folded())
	reads |= ofUser
	if s, ok := r.surveys.Get(loginOf(k)); ok {
		reads |= s.reads
	}
	return reads
}

// Add records what a request reads of the sessions in a scope, and returns the part that is new.
func (r *Registry) Add(s Scope, reads Reads) (added Reads) {
	defer r.lock()()
	known, _ := r.requested.Get(s.folded())
	if added = reads &^ known; added != 0 {
		r.requested.Add(s.folded(), known|reads)
	}
	return added
}

// Admit gives a login its process ID, and adds that to its pool key if anything may read it.
func (r *Registry) Admit(processID uint32, l *tds.Login7, k *backend.Key) {
	l.ClientPID = processID
	if r.known(k, k.Database)&ProcessID != 0 {
		k.ProcessID = processID
	}
}

// reusable reports whether c may serve another client with its pool key.
func (r *Registry) reusable(c *backend.Conn) bool {
	reads := r.known(&c.Key, c.Answer.Database) | r.known(&c.Key, c.Key.Database)&ProcessID
	return reads&OtherSessions == 0 && (reads&ProcessID == 0 || c.ProcessID == c.Key.ProcessID) && !r.mayHaveCalledLister(c)
}

// Watched reports whether anything is known to look at the sessions that have the login or database of c.
func (r *Registry) Watched(c *backend.Conn) bool {
	return r.known(&c.Key, c.Answer.Database)&OtherSessions != 0
}

// mayHaveCalledLister reports whether c has run requests before they were searched for its listers.
func (r *Registry) mayHaveCalledLister(c *backend.Conn) bool {
	defer r.lock()()
	s, ok := r.surveys.Peek(loginOf(&c.Key))
	return ok && c.Born.Before(s.watched)
}

// Release is called when the client of c has left. It reports whether c must be cleaned even if that client has
// sent nothing; the cleaning fails if c must be closed. changed means that the client may have changed stored code.
func (r *Registry) Release(c *backend.Conn, changed bool) (clean bool) {
	if !r.Trusting.Load() && (changed || r.surveyDue(loginOf(&c.Key))) {
		c.Surveyor = func(ctx context.Context, ask func(string) (backend.Survey, error)) bool {
			return r.update(ctx, loginOf(&c.Key), changed, ask) && r.reusable(c)
		}
		return true
	}
	c.Kept = c.Kept || !r.reusable(c)
	return c.Kept
}

func (r *Registry) surveyDue(l login) bool {
	defer r.lock()()
	s, ok := r.surveys.Get(l)
	return !ok || !time.Now().Before(s.due)
}

// update runs a survey, or waits for the one that is running. It returns false if the result may be outdated.
func (r *Registry) update(ctx context.Context, l login, changed bool, ask func(string) (backend.Survey, error)) bool {
	s, stamp, other := r.claim(l, changed)
	if s != nil {
		r.run(s, stamp, ask)
	}
	if other == nil {
		return true
	}
	select {
	case <-other:
		return !changed // that survey may have missed the change
	case <-ctx.Done():
		return false
	}
}

// claim returns a survey that the caller must run, or else the channel of one that is running, or neither.
func (r *Registry) claim(l login, changed bool) (s *survey, stamp string, other <-chan struct{}) {
	defer r.lock()()
	s, ok := r.surveys.Get(l)
	if !ok {
		s = new(survey)
		r.surveys.Add(l, s)
	}
	switch {
	case s.running != nil:
		return nil, "", s.running
	case !changed && time.Now().Before(s.due):
		return nil, "", nil
	}
	s.running = make(chan struct{})
	return s, s.stamp, nil
}

func (r *Registry) run(s *survey, stamp string, ask func(string) (backend.Survey, error)) {
	begun := time.Now()
	defer func() {
		defer r.lock()()
		s.due = time.Now().Add(max(surveyInterval, surveyPauseFactor*time.Since(begun)))
		close(s.running)
		s.running = nil
	}()
	found, err := ask(stamp)
	if errors.Is(err, backend.ErrNoSurvey) || err == nil && found.Stamp == stamp {
		return
	}
	reads, listers := readsOf(found)
	defer r.lock()()
	switch {
	case err == nil:
		s.stamp, s.reads = found.Stamp, reads
		s.watch(r, listers)
	case stamp == "": // nothing has been read yet
		s.reads = ProcessID
	}
}

// readsOf analyzes a survey. Code that cannot be read is assumed to read the process ID. It is not assumed to
// list sessions, because then no backend of the database could ever be reused.
// The result omits that the listers read other sessions.
func readsOf(s backend.Survey) (reads Reads, listers []string) {
	if s.Incomplete {
		reads = ProcessID
	}
	for _, definition := range s.Definitions {
		own := Of(statement.SessionReadsOf(definition))
		if name := s.Uncalled[definition]; name != "" && own&OtherSessions != 0 && !s.Incomplete {
			own, listers = own&^OtherSessions, append(listers, name)
		}
		reads |= own
	}
	return reads, listers
}
