package backend

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"
)

func TestMultiSubnetTimeout(t *testing.T) {
	failed := Target{AfterFailure: true}
	for name, tc := range map[string]struct {
		target                   Target
		elapsed, remaining, want time.Duration
	}{
		"healthy server":  {Target{}, 0, 15 * time.Second, 2 * time.Second},
		"search":          {Target{AfterFailure: true, searching: true}, 0, 15 * time.Second, 2 * time.Second},
		"first attempt":   {failed, 0, 15 * time.Second, 250 * time.Millisecond},
		"later attempt":   {failed, 2 * time.Second, 13 * time.Second, 500 * time.Millisecond},
		"long outage":     {failed, time.Minute, time.Hour, 2 * time.Second},
		"second half":     {failed, 5 * time.Second, 5 * time.Second, 2 * time.Second},
		"short timeout":   {failed, 0, 3 * time.Second, 2 * time.Second},
		"without timeout": {failed, 0, time.Until(time.Time{}), 2 * time.Second},
	} {
		if got := tc.target.multiSubnetTimeout(tc.elapsed, tc.remaining); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

func TestOnlySeveralAddressesGetTheMultiSubnetTimeout(t *testing.T) {
	errShort, errNormal := errors.New("short timeout"), errors.New("normal timeout")
	d := dialer{multiSubnetTimeout: time.Minute}
	d.Timeout = time.Hour
	d.ControlContext = func(ctx context.Context, _, _ string, _ syscall.RawConn) error {
		if by, _ := ctx.Deadline(); time.Until(by) <= time.Minute {
			return errShort
		}
		return errNormal
	}
	for _, tc := range []struct {
		ips  []string
		want error
	}{{[]string{"127.0.0.1", "127.0.0.2"}, errShort}, {[]string{"127.0.0.1"}, errNormal}} {
		d.target.LookupHost = func(context.Context, string) ([]string, error) { return tc.ips, nil }
		if _, err := connect(t.Context(), &d, "listener.test:1433"); !errors.Is(err, tc.want) {
			t.Errorf("%v: %v, want %v", tc.ips, err, tc.want)
		}
	}
}
