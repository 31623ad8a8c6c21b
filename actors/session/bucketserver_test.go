package session

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/usage"
)

func TestServerOfALease(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	b := &Bucket{Server: "third"}
	b.RecordServerChange("first", at(10))
	b.RecordServerChange("second", at(20))
	for name, c := range map[string]struct {
		lease usage.Lease
		want  string
	}{
		"no lease":                {usage.Lease{}, "third"},
		"after the last change":   {usage.Lease{Asked: at(21), Granted: at(22)}, "third"},
		"between the changes":     {usage.Lease{Asked: at(11), Granted: at(19)}, "second"},
		"waited during a change":  {usage.Lease{Asked: at(19), Granted: at(21)}, ""},
		"before the first change": {usage.Lease{Asked: at(1), Granted: at(2)}, ""},
	} {
		if got := b.serverDuring(c.lease); got != c.want {
			t.Errorf("%s: server %q, want %q", name, got, c.want)
		}
	}
}
