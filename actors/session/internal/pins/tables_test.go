package pins

import (
	"testing"

	"sluice.internal/sluice.git/internal/stats/savedstats"
)

func TestGaugesFollowAClientsTables(t *testing.T) {
	var l List
	var b, moved savedstats.Bucket
	expect := func(when string, b *savedstats.Bucket, clients, bytes int64) {
		t.Helper()
		if b.Clients.Load() != clients || b.Bytes.Load() != bytes {
			t.Errorf("%s: %d clients with %d bytes, want %d with %d", when, b.Clients.Load(), b.Bytes.Load(), clients, bytes)
		}
	}
	saved := savedstats.Client{Tables: 3, Bytes: 700}
	l.SetTables(saved, &b)
	l.Set(nil, nil)
	expect("saved", &b, 1, 700)
	if l.Any() || l.Snapshot().Tables() != saved {
		t.Errorf("pinned: %t, with %+v", l.Any(), l.Snapshot().Tables())
	}
	l.SetTables(savedstats.Client{WhyNotSaved: "too_large"}, &b)
	expect("restored", &b, 0, 0)
	l.SetTables(saved, &b)
	l.SetTables(saved, &moved)
	expect("the former bucket", &b, 0, 0)
	expect("the new bucket", &moved, 1, 700)
	l.Close()
	l.SetTables(saved, &moved)
	expect("closed", &moved, 0, 0)
}
