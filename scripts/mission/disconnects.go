package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"sluice.internal/sluice.git/tds"
)

// errDisconnected ends the calls of a program whose disconnect a disconnectWatch has recorded.
var errDisconnected = errors.New("the program was disconnected")

// A disconnectWatch records the programs that lose their connection, and judges whether a failover made that
// unavoidable. It is safe for concurrent use. A nil watch leaves disconnects to the caller.
type disconnectWatch struct {
	mu   sync.Mutex
	lost map[string]disconnect // by host name

	exposed map[string]bool // programs that had work on the failed server
	// Between these times, a new request may have gone to the failed server without being observed.
	unobservedFrom, unobservedTo time.Time
}

type disconnect struct {
	callBegan time.Time
	cause     string
}

func newDisconnectWatch() *disconnectWatch {
	return &disconnectWatch{lost: map[string]disconnect{}, exposed: map[string]bool{}}
}

// call makes a call, unless the program has been disconnected.
func (w *disconnectWatch) call(p *program, requests func() error) error {
	if w == nil {
		return requests()
	}
	host := tenantName(p.id)
	w.mu.Lock()
	_, lost := w.lost[host]
	w.mu.Unlock()
	if lost {
		return errDisconnected
	}
	began := time.Now()
	err := requests()
	cause := disconnectCause(err)
	if cause == "" {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lost[host] = disconnect{began, cause}
	return errDisconnected
}

// disconnectCause describes an error that ends a connection. It returns "" for any other.
func disconnectCause(err error) string {
	const fatalClass = 20
	e, fromServer := errors.AsType[*tds.ServerError](err)
	switch {
	case fromServer && e.Class >= fatalClass:
		return fmt.Sprint("disconnected with error ", e.Number)
	case err == nil, fromServer, errors.Is(err, errWrongAnswer), errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.Canceled):
		return ""
	default:
		return "disconnected without an error"
	}
}

func (w *disconnectWatch) expose(host string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.exposed[host] = true
}

func (w *disconnectWatch) setUnobserved(from, to time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unobservedFrom = from
	w.unobservedTo = to
}

// disconnectCounts count programs.
type disconnectCounts struct {
	unavoidable int
	unexpected  map[string]int // by cause
}

func (c disconnectCounts) total() int { return c.unavoidable + sumContaining(c.unexpected, "") }

func (w *disconnectWatch) counts() (c disconnectCounts) {
	if w == nil {
		return c
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	c.unexpected = map[string]int{}
	for host, d := range w.lost {
		if w.exposed[host] || d.callBegan.After(w.unobservedFrom) && d.callBegan.Before(w.unobservedTo) {
			c.unavoidable++
		} else {
			c.unexpected[d.cause]++
		}
	}
	return c
}
