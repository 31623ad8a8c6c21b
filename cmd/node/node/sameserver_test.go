package node

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

func TestSameServers(t *testing.T) {
	t.Parallel()
	type server struct{ host, endpoint, name string }
	for _, c := range []struct {
		a, b server
		want string
	}{
		{server{"sql1", "10.0.0.1:1433", ""}, server{"10.0.0.1", "10.0.0.1:1433", ""}, "are the same server 10.0.0.1:1433"},
		{server{"sql1", "10.0.0.1:1433", "SQL1"}, server{"alias", "10.0.0.1:1433", ""}, "are the same server"},
		{server{"localhost", "[::1]:1433", ""}, server{"127.0.0.1", "127.0.0.1:1433", ""}, "are the same server"},
		{server{"sql1", "10.0.0.1:1433", "SQL1"}, server{"sql1-b", "10.0.1.1:1433", "sql1"}, `both report the server name "sql1"`},
		{server{"sql1", "10.0.0.1:1433", ""}, server{"SQL1", "10.0.0.1:1433", ""}, ""},
		{server{"sql1", "10.0.0.1:1433", ""}, server{"sql2", "10.0.0.2:1433", ""}, ""},
		{server{"sql1", "10.0.0.1:1433", "A"}, server{"sql2", "10.0.0.1:1434", "A"}, ""},
		{server{"sql1", "10.0.0.1:1433", "A"}, server{"sql2", "10.0.0.1:1433", "B"}, ""},
		{server{"a.database.windows.net", "10.0.0.1:1433", ""}, server{"b.database.windows.net", "10.0.0.1:1433", ""}, ""},
		{server{"down1", "", ""}, server{"down2", "", ""}, ""},
	} {
		cfg := configs.Defaults()
		tried := make([]Trial, 2)
		for i, s := range []server{c.a, c.b} {
			cfg.Buckets = append(cfg.Buckets, configs.Bucket{ID: string(rune('a' + i)), Host: s.host, Port: 1433})
			if s.endpoint != "" {
				tried[i].server = identify(net.TCPAddrFromAddrPort(netip.MustParseAddrPort(s.endpoint)), s.name)
			}
		}
		if got := strings.Join(SameServers(cfg.EffectiveBuckets(), tried), "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%v and %v: got %q, want %q", c.a, c.b, got, c.want)
		}
	}
}
