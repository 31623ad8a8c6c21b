package node_test

import (
	"testing"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// A concurrent MARS request has a SPID of its own, by which its client can also be found.
func TestClientIsFoundByTheSPIDOfAMARSRequest(t *testing.T) {
	t.Parallel()
	n, s := startMARSNode(t, 2, 4)
	open := loginWithMARS(t, n, "app1")
	openLargeResult(t, open)
	second := open()
	where := status.Filter{{Key: "spid", Value: queryInt(t, second, "SELECT SESSION_ID()")}}
	before := s.Stats().Requests
	if err := second.Batch("WAITFOR DELAY '00:10:00'", 0); err != nil {
		t.Fatal(err)
	}
	sessions, id := n.Status().Sessions, n.Sessions(t, "")[0].ID
	nodetest.Eventually(t, "the SPID leads to the client", func() bool {
		found, _ := sessions.Find("", session.ByAge, 10, where.MatchesClient)
		return s.Stats().Requests > before && len(found) == 1 && found[0].ID == id
	})
	nodetest.Eventually(t, "the client is ended", func() bool { return sessions.TerminateAll(where.MatchesClient) == 1 })
	nodetest.Eventually(t, "its connections are free", func() bool { return n.Clients() == 0 && n.Gauges().InUse() == 0 })
}
