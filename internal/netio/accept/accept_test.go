package accept

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
)

// failingListener returns its errors in order, and then a connection.
type failingListener struct {
	net.Listener
	errs []error
}

func (l *failingListener) Accept() (net.Conn, error) {
	if len(l.errs) == 0 {
		return &net.TCPConn{}, nil
	}
	err := l.errs[0]
	l.errs = l.errs[1:]
	return nil, err
}

func TestNext(t *testing.T) {
	for name, c := range map[string]struct {
		errs, reported []error
		cancel, want   bool
	}{
		"no error":           {want: true},
		"out of descriptors": {errs: []error{syscall.EMFILE, syscall.ENFILE}, reported: []error{syscall.EMFILE, syscall.ENFILE}, want: true},
		"closed":             {errs: []error{syscall.EMFILE, net.ErrClosed}, reported: []error{syscall.EMFILE}},
		"canceled":           {errs: []error{syscall.EMFILE, syscall.ENFILE}, reported: []error{syscall.EMFILE}, cancel: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var reported []error
				conn, ok := Next(ctx, &failingListener{errs: c.errs}, func(err error) {
					reported = append(reported, err)
					if c.cancel {
						cancel()
					}
				})
				if ok != c.want || (conn != nil) != c.want || !slices.EqualFunc(reported, c.reported, errors.Is) {
					t.Errorf("got %v and %t, with the errors %v", conn, ok, reported)
				}
			})
		})
	}
}
