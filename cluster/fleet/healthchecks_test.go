package fleet_test

import (
	"net"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

func TestHealthChecksOfTheFleetPorts(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 8, "node-1")
	r.Key = someKey
	r.StartAll("node-1")
	n := r.Nodes[0]
	for name, address := range map[string]string{"gossip": n.Fleet().Addr(), "peer": n.Fleet().PeerAddr()} {
		for i, request := range []string{"", "GET / HTTP/1.0\r\n\r\n"} {
			c, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = c.Write([]byte(request)) // the node may have closed the connection
			c.Close()
			nodetest.Eventually(t, "the check is counted", func() bool {
				count, _ := n.Metric(t, `proxy_fleet_rejected_total{port="`+name+`"}`)
				return int(count) > i
			})
		}
	}
	if all := strings.Join(n.Fleet().Health().Problems, "; "); strings.Contains(all, "not a member") || strings.Contains(all, "link with") {
		t.Error(all)
	}
}
