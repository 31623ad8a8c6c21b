// Package changetest finds the servers that work with a node's running settings, but would fail with new ones.
// Reloads and upgrades run it before they apply anything.
//
// The test is a handshake without a login. It runs in a slot of the server's bucket, ahead of waiting clients.
package changetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/backend"
)

const (
	// handshakeTimeout limits each of a server's up to three handshakes.
	handshakeTimeout = 4 * time.Second
	// totalTimeout limits Run, however many servers hang. It is well below the timeouts of reloads and upgrades.
	totalTimeout = 20 * time.Second
	// maxConcurrent is the number of servers that are tested at a time.
	maxConcurrent = 128
	// maxNamed is the number of further servers that an error names.
	maxNamed = 10
)

// Attempt connects to a server, and returns why that has failed.
type Attempt func(context.Context) error

// Handshake returns the Attempt that completes a handshake with one of t's addresses.
func Handshake(t *backend.Target, address string) Attempt {
	return func(ctx context.Context) error {
		w, err := backend.Open(ctx, t, address, false)
		if err == nil {
			w.Close()
		}
		return err
	}
}

// Server is one server whose settings may change.
type Server struct {
	Name string // such as "bucket sql1"
	Slot Slot
	New  Attempt
	// Running uses the running settings. It is nil if they are known to work.
	Running Attempt
}

// Run returns an error that names the servers which only the new settings fail. If there are none, it returns an
// ErrNoSlot that names the untested servers, or nil.
func Run(ctx context.Context, servers []Server) error {
	ctx, cancel := context.WithTimeout(ctx, totalTimeout)
	defer cancel()
	failures, untested := make([]error, len(servers)), make([]error, len(servers))
	running := make(chan struct{}, maxConcurrent)
	var tests sync.WaitGroup
	for i, s := range servers {
		running <- struct{}{}
		tests.Go(func() {
			defer func() { <-running }()
			untested[i] = s.Slot(ctx, func(ctx context.Context) { failures[i] = s.test(ctx) })
		})
	}
	tests.Wait()
	return cmp.Or(
		describe(servers, failures, "the server works with the running settings, but fails with the new ones: ", "the new settings also fail for "),
		describe(servers, untested, "", "nor was it tested for "),
	)
}

// test returns the failure that the new settings cause, or nil.
func (s Server) test(ctx context.Context) error {
	failure := s.New.run(ctx)
	if failure == nil || isDown(failure) || errors.Is(context.Cause(ctx), backend.ErrCut) {
		return nil
	}
	if s.Running == nil && !isAboutTLS(failure) { // without a comparison, the server may have gone down just now
		return nil
	}
	if s.Running != nil {
		err := s.Running.run(ctx)
		if hung(err) && !hung(failure) { // the server has just responded, so the timeout does not excuse the failure
			return failure
		} else if err != nil {
			return nil
		}
	}
	if s.New.run(ctx) == nil { // the server has recovered between the handshakes
		return nil
	}
	return failure
}

var errNoResponse = fmt.Errorf("no response within %v", handshakeTimeout)

func (a Attempt) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, handshakeTimeout, errNoResponse)
	defer cancel()
	return a(ctx)
}

func hung(err error) bool {
	return errors.Is(err, errNoResponse) || errors.Is(err, context.DeadlineExceeded)
}

// isDown reports whether there was no TCP connection, which no TLS setting can cause.
func isDown(err error) bool {
	failed, ok := errors.AsType[*backend.DialError](err)
	return ok && failed.Stage == backend.StageConnect
}

// isAboutTLS reports whether a server has responded, but its encryption does not fit the settings.
func isAboutTLS(err error) bool {
	_, mismatch := errors.AsType[backend.Mismatch](err)
	failed, ok := errors.AsType[*backend.DialError](err)
	return mismatch || ok && failed.Stage == backend.StageTLS && !hung(err)
}

// describe quotes only the first failure, because all buckets usually share one cause.
func describe(servers []Server, failures []error, beforeFirst, beforeOthers string) error {
	var first error
	var names []string
	for i, err := range failures {
		if err == nil {
			continue
		}
		names = append(names, servers[i].Name)
		if first == nil {
			first = fmt.Errorf("%s: %s%w", names[0], beforeFirst, err)
		}
	}
	if names = slices.Compact(names); len(names) <= 1 {
		return first
	}
	others := names[1:]
	if more := len(others) - maxNamed; more > 0 {
		others = append(others[:maxNamed], fmt.Sprintf("and %d more", more))
	}
	return fmt.Errorf("%w\n%s%s", first, beforeOthers, strings.Join(others, ", "))
}
