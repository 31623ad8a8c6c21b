package routing

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func lookUpTestHosts(_ context.Context, host string) ([]string, error) {
	ips := map[string]string{
		"h1": "10.0.0.1", "alias1": "10.0.0.1", "h2": "10.0.0.2", "alias2": "10.0.0.2", "listener": "10.0.0.9 10.0.0.2", "h3": "10.0.0.3",
		"a.database.windows.net": "10.0.0.7", "b.database.windows.net": "10.0.0.7",
	}[host]
	if ips == "" {
		return nil, errors.New("no such host")
	}
	return strings.Fields(ips), nil
}

func TestRedirectsCompareResolvedAddresses(t *testing.T) {
	for name, tc := range map[string]struct{ old, next, want string }{
		"another name":            {"b1=h1 b2=h2", "b1=alias2 b2=h2", "b1=alias2 b1>b2 0"},
		"its IP address":          {"b1=h1 b2=h2", "b1=10.0.0.2 b2=h2", "b1=10.0.0.2 b1>b2 0"},
		"a name for an address":   {"b1=h1 b2=10.0.0.2", "b1=h2 b2=10.0.0.2", "b1=h2 b1>b2 0"},
		"one of several":          {"b1=h1 b2=h2", "b1=listener b2=h2", "b1=listener b1>b2 0"},
		"as a failover host":      {"b1=h1 b2=h2", "b1=h1+alias2 b2=h2", "b1=alias2 b1>b2 0"},
		"of a failover host":      {"b1=h1 b2=h3+h2", "b1=alias2 b2=h3+h2", "b1=alias2 b1>b2 0"},
		"exchanged":               {"b1=h1 b2=h2", "b1=alias2 b2=alias1", "b1=alias2 b1>b2 0, b2=alias1 b2>b1 0"},
		"same spelling, no DNS":   {"b1=h1 b2=lost", "b1=lost b2=lost", "b1=lost b1>b2 0"},
		"its own server":          {"b1=h1 b2=h2", "b1=alias1 b2=h2", ""},
		"a shared server":         {"b1=h1 b2=alias1", "b1=alias1 b2=alias1", ""},
		"a shared server moves":   {"b1=h1 b2=alias1", "b1=h2 b2=alias2", ""},
		"an unknown server":       {"b1=h1 b2=h2", "b1=h3 b2=h2", ""},
		"names without addresses": {"b1=h1 b2=lost", "b1=mistyped b2=lost", ""},
		"a gateway":               {"b1=h1 b2=b.database.windows.net", "b1=a.database.windows.net b2=b.database.windows.net", ""},
	} {
		l := &Live{o: Options{LookupHost: lookUpTestHosts}}
		old, next := tableOf(tc.old), tableOf(tc.next)
		if got := summarize(addressRedirects(old, next, nil, l.resolve(t.Context(), old, next))); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestDNSDelaysOnlyANewAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Live{o: Options{LookupHost: func(ctx context.Context, _ string) ([]string, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}}
		for next, want := range map[string]time.Duration{"b1=h1 b2=h2": 0, "b1=h3": resolveTimeout} {
			began := time.Now()
			l.resolve(t.Context(), tableOf("b1=h1"), tableOf(next))
			if time.Since(began) != want {
				t.Errorf("%s waits for %v, want %v", next, time.Since(began), want)
			}
		}
	})
}
