package readiness

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

var tempTable = []Cause{{Reason: "temp_table", Object: "#t", Statement: "CREATE TABLE #t", Pins: true}}

func TestPeaksAreSimultaneous(t *testing.T) {
	var r Recorder
	a, b, c := r.Connect(Login{"ann", "db", "shop"}), r.Connect(Login{"ANN", "db", "shop"}), r.Connect(Login{"bob", "db", "jobs"})
	a.Set(Pinned, tempTable)
	a.Request(true)
	a.Set(Pinned, tempTable)
	b.Request(true)
	b.Set(Unsure, nil)
	c.Request(true)
	c.Close()
	c.Close()
	s := r.Snapshot()
	want := Usage{Connections: 2, PeakConnections: 3, Needed: 2, NeededAtMost: 3, NeededAt: s.NeededAt, Clients: 3, PinnedClients: 1, PeakPinned: 1, Requests: 3}
	if s.Usage != want || s.Pools != (Pools{Logins: 2, Databases: 2, Connections: 3}) {
		t.Errorf("%+v", s)
	}
	if shop := s.Apps[0]; shop.Name != "shop" || shop.Needed != 2 || shop.Findings[0].Clients != 1 || shop.Findings[0].Examples[0].Count != 1 {
		t.Errorf("%+v", shop)
	}

	r.Reset()
	if s = r.Snapshot(); s.Clients != 2 || s.Needed != 1 || s.NeededAtMost != 2 || s.Requests != 0 || len(s.Apps) != 1 || len(s.Apps[0].Findings) != 1 {
		t.Errorf("after a reset: %+v", s)
	}
}

func TestAStallRaisesOnlyThePeak(t *testing.T) {
	var r Recorder
	c := r.Connect(Login{})
	for range 1000 {
		c.Request(true)
		c.Set(Idle, nil)
	}
	for range 10 {
		r.Connect(Login{}).Request(true)
	}
	if s := r.Snapshot(); s.Needed != 10 || s.NeededP99 != 1 {
		t.Errorf("%+v", s)
	}
}

func TestCauseAfterDisconnect(t *testing.T) {
	var r Recorder
	c := r.Connect(Login{})
	c.Close()
	c.Set(Pinned, tempTable)
	if s := r.Snapshot(); s.Needed != 0 || s.PinnedClients != 1 || len(s.Apps[0].Findings) != 1 {
		t.Errorf("%+v", s)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	var r Recorder
	const clients = 3 * maxPools
	long := strings.Repeat("é", 2*maxText)
	for i := range clients {
		name := fmt.Sprint(i%(2*MaxApps), long)
		c := r.Connect(Login{fmt.Sprint(i), fmt.Sprint(i), name})
		c.Set(Pinned, []Cause{{Reason: "temp_table", Object: fmt.Sprint("#", i), Statement: long, Pins: true}})
		c.Close()
	}
	s := r.Snapshot()
	var counted int64
	for _, a := range s.Apps {
		counted += a.Findings[0].Clients
	}
	if counted != clients || len(s.Apps) != MaxApps+1 || !s.Pools.Truncated || len(r.period.pools.byLogin) != maxPools || len(r.clients) != 0 {
		t.Errorf("%d clients in %d applications, %+v", counted, len(s.Apps), s.Pools)
	}
	if text, err := json.Marshal(s); err != nil || len(text) > 200<<10 {
		t.Errorf("%d bytes, %v", len(text), err)
	}
}

func TestFrequentStatementIsListedAmongGeneratedOnes(t *testing.T) {
	var r Recorder
	c := r.Connect(Login{})
	for i := range 100 {
		c.Note(Cause{Reason: "x", Object: fmt.Sprint("#", i)})
		if i >= 50 {
			c.Note(Cause{Reason: "x", Object: "#frequent"})
		}
	}
	if e := r.Snapshot().Apps[0].Findings[0].Examples; len(e) != MaxExamples || e[0] != (Example{Object: "#frequent", Count: 50}) {
		t.Errorf("%+v", e)
	}
}

func TestAddSumsNodesWithinTheLimits(t *testing.T) {
	var sum Snapshot
	for node := range 3 {
		var r Recorder
		r.Connect(Login{App: "shop"}).Set(Pinned, tempTable)
		for i := range MaxApps - 1 {
			r.Connect(Login{App: fmt.Sprint(node, "/", i)})
		}
		sum.Add(r.Snapshot())
	}
	clients := int64(0)
	for _, a := range sum.Apps {
		clients += a.Clients
	}
	if shop := sum.Apps[0]; sum.Needed != 3 || shop.Findings[0].Examples[0].Count != 3 || clients != 3*MaxApps || len(sum.Apps) > MaxApps+2 {
		t.Errorf("%+v, %d clients in %d applications", shop, clients, len(sum.Apps))
	}
}

// Connect is ConnectFrom for a client of unknown origin.
func (r *Recorder) Connect(l Login) *Client { return r.ConnectFrom(l, Origin{}) }
