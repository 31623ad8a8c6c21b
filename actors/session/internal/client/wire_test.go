package client

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Every error that a client can get from the node names the node, the bucket
// once it is known, and the wait if there was one.
func TestEveryRefusalSaysWhere(t *testing.T) {
	p := &Profile{host: &Host{Node: "node-7"}, hello: handshake{version: tds.V74}}
	w := &Wire{profile: p}
	text := func(e *refusal.Error) string {
		t.Helper()
		all := ""
		for b := w.AppendRefusal(nil, e); len(b) > 0; {
			_, body, rest, err := tds.NextToken(b, p.Version())
			if err != nil {
				t.Fatal(err)
			}
			m, err := tds.DecodeServerError(body, p.Version())
			if err != nil {
				t.Fatal(err)
			}
			if m.Server != "node-7" {
				t.Errorf("%v comes from server %q", e.Cause, m.Server)
			}
			all, b = m.Text, rest
		}
		return all
	}
	for _, c := range refusal.All() {
		for _, style := range []refusal.Style{refusal.StyleSluice, refusal.StyleDrivers} {
			p.host.ErrorStyle = style
			p.Route(nil)
			if s := text(&refusal.Error{Cause: c}); !strings.Contains(s, "(node node-7).") {
				t.Errorf("%v before the bucket is known: %s", c, s)
			}
			p.Route(&Bucket{ID: "bucket-9"})
			if s := text(&refusal.Error{Cause: c, Waited: 1500 * time.Millisecond}); !strings.Contains(s, "(bucket bucket-9, node node-7, waited 1.5s).") {
				t.Errorf("%v: %s", c, s)
			}
		}
	}
}

// The loss of a backend can be reported even if the client no longer has its lease.
func TestLossWithoutALease(t *testing.T) {
	if e := idleConn(nil).Loss(nil, nil); e.Cause != refusal.BackendLost {
		t.Error(e)
	}
}
