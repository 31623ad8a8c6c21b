package node_test

import (
	"testing"

	"sluice.internal/sluice.git/cmd/node/internal/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// Like SQL Server 2022, the emulator acknowledges UTF-8 and ignores JSON.
func TestOnlyAcknowledgedFeaturesSeparateClients(t *testing.T) {
	t.Parallel()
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
}
