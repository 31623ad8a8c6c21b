// Package panics confines a panic to the work that has triggered it. All nodes get the same input, so a
// panic that crashes one node would crash the fleet.
//
// Guarded work must release its locks and sockets in deferred calls. Code that counts slots is never
// guarded: if a panic left the count wrong, the connection limit could be exceeded.
package panics

import (
	"errors"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
)

// Site is a kind of work that survives a panic.
type Site uint8

// The sites, with the result of a panic.
const (
	Request     Site = iota // the client is disconnected
	IdleTask                // the client is disconnected
	StoredCode              // the code counts as unreadable, or its lookup fails
	ServerLogin             // the login or reset fails, and its connection is closed
	Arrival                 // in an upgrade, the client stays in the previous process
	siteCount
)

var siteNames = [siteCount]string{"request", "idle_task", "stored_code", "server_login", "arrival"}

// Error is a recovered panic. Its text omits the value, because clients and other processes may get it.
type Error struct {
	value    any
	stack    []byte
	reported atomic.Bool
}

func (*Error) Error() string { return "internal error (panic); the node's log has the details" }

// New wraps the result of recover. Call it in the deferred function, while the stack shows the origin.
func New(value any) *Error { return &Error{value: value, stack: debug.Stack()} }

// In returns the recovered panic that err wraps, or nil.
func In(err error) *Error {
	e, _ := errors.AsType[*Error](err)
	return e
}

// Catch returns the result of f, or its panic as an *Error. The caller must return that error to a
// Guard, which reports it.
func Catch(f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = New(v)
		}
	}()
	return f()
}

// Reporter logs and counts a node's recovered panics. It is safe for concurrent use.
type Reporter struct {
	Log    *slog.Logger
	counts [siteCount]atomic.Uint64
}

// Guard is like Catch, and reports the panic. With a nil Reporter it recovers nothing, so that no panic
// goes unnoticed.
func (r *Reporter) Guard(site Site, f func() error, attrs ...any) error {
	if r == nil {
		return f()
	}
	err := Catch(f)
	if e := In(err); e != nil {
		r.Report(site, e, attrs...)
	}
	return err
}

// Report logs and counts a panic once, however many calls of Guard it passes through. r may be nil.
func (r *Reporter) Report(site Site, e *Error, attrs ...any) {
	if r == nil || e.reported.Swap(true) {
		return
	}
	r.Log.With(attrs...).Error("recovered from a panic; please report this as a bug", "site", siteNames[site], "panic", e.value, "stack", string(e.stack))
	r.counts[site].Add(1)
}

// Counts returns the number of panics by the name of their site.
func (r *Reporter) Counts() map[string]uint64 {
	all := map[string]uint64{}
	for site, name := range siteNames {
		all[name] = r.counts[site].Load()
	}
	return all
}
