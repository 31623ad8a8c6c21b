package fleet_test

import (
	"io"
	"log"
	"net/http/httptest"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
)

func TestCheckNamesTheKeyForAnUnknownCA(t *testing.T) {
	server := httptest.NewUnstartedServer(nil) // the handshake fails, so the protocol does not matter
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	cfg := configs.Defaults()
	cfg.Redis.Addr = server.Listener.Addr().String()
	cfg.Redis.TLS = true
	if err := fleet.Check(t.Context(), cfg, io.Discard); err == nil || !strings.Contains(err.Error(), "set redis.tls_ca_file") {
		t.Errorf("got %v", err)
	}
}
