package verify

import (
	"net"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestRemedyWorksOnRDS(t *testing.T) {
	t.Parallel()
	for database, managed := range map[string]bool{"rdsadmin": true, "app2": false} {
		server := nodetest.Server(t, sandbox.Options{
			Databases: []string{"app1", database},
			Logins:    map[string]sandbox.Login{"app": {Password: nodetest.Password, ExecuteOnly: true}},
		})
		s := Server{
			Host: "127.0.0.1", Port: server.Addr().(*net.TCPAddr).Port, Database: "app1",
			User: "app", Password: nodetest.Password, TLS: configs.BackendTLS{Mode: configs.BackendTLSRequired},
		}
		r, err := find(t, "query-catalog-changes").execute(t.Context(), s, options())
		if err != nil || r.Status != Passed || strings.Contains(r.Remedy, "CONNECT ANY") == managed || strings.Contains(r.Remedy, "CREATE USER") != managed {
			t.Errorf("with %s: %+v, %v", database, r, err)
		}
	}
}
