package backend

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestStandingAfterAChangeOfAddress(t *testing.T) {
	lookup := func(_ context.Context, host string) ([]string, error) {
		switch host {
		case "alias", "x.database.windows.net":
			return []string{"192.0.2.7", "192.0.2.1"}, nil
		case "other":
			return []string{"192.0.2.2"}, nil
		}
		return nil, errors.New("no such host")
	}
	for _, tc := range []struct {
		was  string
		now  []string
		want Standing
	}{
		{"sql:1433", []string{"SQL:1433", "other:1433"}, CurrentServer},
		{"sql:1433", []string{"other:1433", "sql:1433"}, CurrentServer},
		{"sql:1433", []string{"alias:1433"}, CurrentServer},
		{"sql:1433", []string{"192.0.2.1:1433"}, CurrentServer},
		{`sql\a`, []string{`alias\A`}, CurrentServer},
		{`sql\a`, []string{"alias:1433"}, CurrentServer},
		{`sql\a`, []string{`sql\b`}, UnknownServer},
		{`sql\a`, []string{`alias\b`}, FormerServer},
		{"sql:1433", []string{"alias:1434"}, FormerServer},
		{"sql:1433", []string{"other:1433", "typo:1433"}, FormerServer},
		{"sql:1433", []string{"x.database.windows.net:1433"}, FormerServer},
		{"sql:1433", []string{"typo:1433"}, UnknownServer},
	} {
		var p Places
		id, now := p.add(place{tc.was, tc.was, "192.0.2.1:1433"}), time.Now()
		p.Change(&Target{Address: tc.now[0], FailoverAddresses: tc.now[1:], LookupHost: lookup}, now).Resolve(t.Context())
		if p.Standing(id, now) == FormerServer {
			t.Errorf("%s to %v: the server is a former one before the new one has answered", tc.was, tc.now)
		}
		p.recordHandshake(tc.now[0])
		if got := p.Standing(id, now); got != tc.want || p.IsFormerName(tc.was) != (tc.want == CurrentServer) {
			t.Errorf("%s to %v: got %v, want %v", tc.was, tc.now, got, tc.want)
		}
	}
}
