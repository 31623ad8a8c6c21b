package node_test

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func TestReportPredictsServerLogins(t *testing.T) {
	t.Parallel()
	const tenants = 12
	logins := map[string]sandbox.Login{}
	for i := range tenants {
		logins[fmt.Sprint("tenant", i)] = sandbox.Login{Password: nodetest.Password}
	}
	c := nodetest.Config(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{Logins: logins}), 40, "app1"))
	c.Proxy.Pooling = configs.PoolingObserve
	n := nodetest.Start(t, c)
	var clients []*habitClient
	for i := range tenants {
		conn, err := tdstest.Dial(n.TDS().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		login := tds.Login7{Version: tds.V74, UserName: fmt.Sprint("tenant", i), Password: nodetest.Password, Database: "app1"}
		if err := conn.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login}); err != nil {
			t.Fatal(err)
		}
		clients = append(clients, &habitClient{observedClient{conn, t}, n})
	}
	for i := range 10 * tenants {
		client := clients[i%tenants]
		client.answered(client.Batch("SELECT 1", 0))
	}
	// The recommended limit depends on the speed of the machine, but the pattern of pool key reuse does not.
	r := fetchReport(t, n, "")
	b := r.Buckets[0]
	if d := b.Reuse.ByDatabase; d.LoginShare(2) < 0.5 || d.LoginShare(tenants) != 0 || b.LoginTime.Count < tenants {
		t.Errorf("%+v, %+v", b.Reuse, b.LoginTime)
	}
	if b.ServerLogins.Share > 0.5 && !strings.Contains(b.Summary, "server logins per second") {
		t.Error(r.Text())
	}
}
