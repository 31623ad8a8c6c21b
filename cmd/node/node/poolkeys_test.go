package node_test

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// Like SQL Server 2022, the emulator acknowledges UTF-8 and ignores JSON.
func TestOnlyAcknowledgedFeaturesSeparateClients(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		for _, tt := range []struct {
			feature tds.Feature
			shared  bool
		}{
			{tds.Feature{ID: tds.FeatureJSONSupport, Data: []byte{1}}, true},
			{tds.Feature{ID: tds.FeatureUTF8Support}, false},
		} {
			s := nodetest.Server(t, sandbox.Options{})
			c := nodetest.Config(nodetest.Bucket("bucket-001", s, 1, "app1"))
			c.Proxy.Pooling = configs.PoolingTransaction
			n, l := nodetest.Start(t, c), login("app1")
			older := loginTo(t, n, l)
			l.Features = append(l.Features, tt.feature)
			newer := loginTo(t, n, l)
			before := s.Stats().TotalLogins
			for range 3 {
				expectIn(t, older, "app1", 0)
				expectIn(t, newer, "app1", 0)
			}
			if got := s.Stats().TotalLogins - before; tt.shared && got != 0 || !tt.shared && got < 6 {
				t.Errorf("feature %v: %d logins for 6 requests", tt.feature.ID, got)
			}
		}
	})
}

// The emulator, like SQL Server, disconnects if a packet is too large, or if a packet other than
// the last is not full.
func TestSmallPacketsServeAClientWithLargeOnes(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := nodetest.Server(t, sandbox.Options{})
		c := nodetest.Config(nodetest.Bucket("bucket-001", s, 1, "app1"))
		c.Proxy.Pooling = configs.PoolingTransaction
		n := nodetest.Start(t, c)
		small, large := n.Conn(t, "app1", "packet size", "4096"), n.Conn(t, "app1", "packet size", "8000")
		nodetest.One[int](t, large, "SELECT 1")
		before := s.Stats().TotalLogins
		nodetest.One[int](t, small, "SELECT 1")
		for _, length := range []int{1, 2023, 2024, 3000, 3975, 3976, 10_000, 300_000} {
			want := strings.Repeat("0123456789", length/10+1)[:length]
			if nodetest.One[string](t, large, fmt.Sprintf("SELECT N'%s'", want)) != want || nodetest.One[string](t, large, "SELECT @p1", want) != want {
				t.Errorf("a text of %d characters has changed", length)
			}
			nodetest.One[int](t, small, "SELECT 1")
		}
		if got := s.Stats().TotalLogins - before; got != 1 {
			t.Errorf("%d logins, want one for the client with small packets", got)
		}
	})
}
