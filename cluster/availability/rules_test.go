package availability

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// Nodes ask, answer and conclude in any order and with any delay. Servers respond at random, and
// then not at all.
func TestSomeNodeIsNeverIsolated(t *testing.T) {
	type question struct {
		from, to int
		asked    time.Time
		answered bool
	}
	isolations := 0
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		nodes, now := make([]standing, 2+random.IntN(3)), time.Unix(0, 0)
		var open []question
		for step := range 500 {
			now = now.Add(time.Duration(random.Int64N(int64(4 * time.Second))))
			outage := step >= 400
			if len(open) == 0 || random.IntN(3) == 0 {
				open = append(open, question{from: random.IntN(len(nodes)), to: random.IntN(len(nodes)), asked: now})
				continue
			}
			i := random.IntN(len(open))
			if q := &open[i]; q.answered {
				nodes[q.from].confirm(q.asked, now)
			} else if !outage && random.IntN(4) > 0 {
				nodes[q.to].reached(now)
				q.answered = true
				continue
			}
			open = slices.Delete(open, i, i+1)
			isolated := 0
			for _, n := range nodes {
				if n.isolated(now) {
					isolated++
				}
			}
			if isolations += isolated; isolated == len(nodes) || step >= 450 && isolated > 0 {
				t.Fatalf("seed %d, step %d: %d of %d nodes are isolated", seed, step, isolated, len(nodes))
			}
		}
	}
	if isolations == 0 {
		t.Error("no schedule isolated a node")
	}
}

func TestSuspects(t *testing.T) {
	dead := server{bucket: "dead", failing: true}
	for name, c := range map[string]struct {
		servers []server
		failing int
		all     bool
	}{
		"no buckets":             {},
		"idle":                   {servers: make([]server, 120)},
		"one dead server of 120": {append(make([]server, 119), dead), 1, false},
		"a connection elsewhere": {[]server{dead, {connected: true}}, 0, false},
		"only new ones fail":     {[]server{{failing: true, connected: true}}, 0, false},
		"all paused":             {[]server{{failing: true, paused: true}}, 0, false},
		"dead or paused":         {[]server{dead, {paused: true}}, 1, true},
	} {
		if failing, all := suspects(c.servers); len(failing) != c.failing || all != c.all {
			t.Errorf("%s: %v, all: %v", name, failing, all)
		}
	}
}

func TestJudgePeers(t *testing.T) {
	for name, c := range map[string]struct {
		known   []string
		answers map[string]bool
		want    elsewhere
	}{
		"a single node":    {want: nowhere},
		"all are fenced":   {[]string{"a", "b"}, map[string]bool{"a": false, "b": false}, nowhere},
		"cut off":          {[]string{"a", "b"}, nil, possibly},
		"in a minority":    {[]string{"a", "b"}, map[string]bool{"a": false}, possibly},
		"one peer is fine": {[]string{"a", "b"}, map[string]bool{"b": true}, surely},
	} {
		if got := judgePeers(c.known, c.answers); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
