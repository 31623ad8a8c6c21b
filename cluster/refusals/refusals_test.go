package refusals

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/limits"
)

func TestStartingNodeWaitsForRefusals(t *testing.T) {
	t.Parallel()
	type peer struct {
		name  string
		live  bool
		after time.Duration // when it begins to respond
		err   error         // its response
	}
	const never = time.Hour
	for name, tc := range map[string]struct {
		peers     []peer
		unguarded bool
		took      time.Duration
		replies   int
		fails     bool
	}{
		"alone":                    {},
		"its own previous process": {peers: []peer{{"self", false, never, nil}}},
		"Redis is down":            {peers: []peer{{fleet.UnknownNodes, false, never, nil}}, took: discoveryTime},
		"unknown topic":            {peers: []peer{{"a", true, 0, fleet.ErrOlderVersion}}},
		"a frozen node":            {peers: []peer{{"a", false, 9 * time.Second, nil}}, took: 9 * time.Second, replies: 1},
		"one of two is slow":       {peers: []peer{{"a", true, 0, nil}, {"b", true, 9 * time.Second, nil}}, took: 9 * time.Second, replies: 2},
		"one of two is dead":       {peers: []peer{{"a", true, 0, nil}, {"b", false, never, nil}}, replies: 1},
		"one of two is cut off":    {peers: []peer{{"a", true, 0, nil}, {"b", true, never, nil}}, took: refusalTimeout, replies: 1},
		"the only one is dead":     {peers: []peer{{"a", false, never, nil}}, took: refusalTimeout},
		"the only one is cut off":  {peers: []peer{{"a", true, never, nil}}, took: refusalTimeout, fails: true},
		"no confirmations":         {peers: []peer{{"a", true, never, nil}}, unguarded: true, took: discoveryTime},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				s := Survey{Self: "self", Guarded: !tc.unguarded}
				s.CallAll = func(context.Context, string, []byte) []fleet.Result {
					all := []fleet.Result{{Node: "self", Self: true}}
					for _, p := range tc.peers {
						r := fleet.Result{Node: p.name, Process: limits.Process(p.name), Reply: []byte("{}"), Err: p.err}
						if time.Since(began) < p.after {
							r.Reply, r.Err = nil, fleet.ErrUnreachable
						}
						all = append(all, r)
					}
					return all
				}
				s.Live = func() (names []string) {
					for _, p := range tc.peers {
						if p.live {
							names = append(names, p.name)
						}
					}
					return names
				}
				_, err := s.run(t.Context(), nil)
				if took := time.Since(began); took != tc.took || len(s.replies) != tc.replies || (err != nil) != tc.fails {
					t.Errorf("%d replies after %v: %v", len(s.replies), took, err)
				}
			})
		})
	}
}
