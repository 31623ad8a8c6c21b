package memlimit

import (
	"context"
	"math/rand/v2"
	"testing"
)

func TestUsageOmitsCaches(t *testing.T) {
	for _, c := range []struct {
		v1   bool
		stat string
		want usage
	}{
		{false, "anon 100\nfile 9000\nsock 50\nshmem 7\nanon_thp 64\nslab_reclaimable 800\nslab_unreclaimable 3", usage{107, 53}},
		{true, "cache 9000\nrss 1\ntotal_cache 9000\ntotal_rss_huge 64\ntotal_rss 100\ntotal_shmem 7\n", usage{107, 0}},
		{false, "", usage{}},
		{false, "anon x\nsock", usage{}},
	} {
		got, ok := cgroup{v1: c.v1, read: func(string) string { return c.stat }}.usage()
		if got != c.want || ok != (c.want != usage{}) {
			t.Errorf("%q: %v, %v", c.stat, got, ok)
		}
	}
}

func TestPlan(t *testing.T) {
	for name, c := range map[string]struct {
		reading
		want plan
	}{
		"garbage":         {reading{usage{900, 0}, 900, 225}, plan{70, 900, 225}},
		"sockets":         {reading{usage{200, 575}, 200, 100}, plan{-75, 375, 675}},
		"another process": {reading{usage{800, 0}, 300, 225}, plan{-125, 450, 225}},
		"a full group":    {reading{usage{980, 0}, 250, 200}, plan{-330, 250, 900}},
	} {
		if got := c.plan(1000, 900); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestUnsentDataIsBoundedBeforeRequestsAreRefused(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 10_000 {
		r := reading{live: random.Int64N(800)}
		r.resident = r.live + random.Int64N(600)
		r.usage = usage{r.resident + random.Int64N(300), random.Int64N(500)}
		if p := r.plan(1000, 900); p.inUse >= 720 && p.sendBudget > 0 {
			t.Fatalf("%+v: %+v", r, p)
		}
	}
}

func TestAdmissionSeesSocketMemory(t *testing.T) {
	const limit = 1e12
	m := Monitor{goLimit: limit, group: cgroup{limit: limit, read: func(string) string { return "anon 1\nsock 950000000000" }}}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	m.Run(ctx, func() bool { return false })
	if got := m.Reader()(); got != limit {
		t.Errorf("%d bytes are in use", got)
	}
}
