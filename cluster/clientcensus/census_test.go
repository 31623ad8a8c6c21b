package clientcensus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing"
)

func TestCensusCountsEachClientOnceInBoundedReplies(t *testing.T) {
	sizes := []int{pageSize + 1, 3}
	c := &Counter{Sessions: new(session.Server), Log: slog.New(slog.DiscardHandler)}
	c.Sessions.Routing.Store(new(session.Routing))
	c.CallAll = func(_ context.Context, _ string, payload []byte) []fleet.Result {
		var r request
		if err := json.Unmarshal(payload, &r); err != nil {
			t.Fatal(err)
		}
		results := []fleet.Result{{Node: "down", Err: errors.New("no response")}}
		for node, size := range sizes {
			all := routing.AffectedClients{ByBucket: map[string]int{"b1": size}}
			for i := range size {
				all.Groups = append(all.Groups, routing.ClientGroup{Login: configs.Login{Database: fmt.Sprint(node, "-", i)}, Bucket: "b1", Clients: 1})
			}
			p := page(all, r)
			reply, err := json.Marshal(p)
			if len(p.Groups) > pageSize {
				t.Errorf("a reply has %d groups", len(p.Groups))
			}
			results = append(results, fleet.Result{Reply: reply, Err: err})
		}
		return results
	}
	got, distinct := c.Census(t.Context(), routing.Scope{All: true}, true), map[configs.Login]bool{}
	for _, g := range got.Groups {
		distinct[g.Login] = true
	}
	if want := sizes[0] + sizes[1]; len(got.Groups) != want || len(distinct) != want || got.ByBucket["b1"] != want {
		t.Errorf("%d groups, %d distinct, %v; want %d", len(got.Groups), len(distinct), got.ByBucket, want)
	}
}
