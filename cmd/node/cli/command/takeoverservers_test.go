package command

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

// The running node may be of a version that tests no TLS settings, so only its /health takes part.
func TestTakeoverRefusesSettingsThatAWorkingServerFails(t *testing.T) {
	t.Parallel()
	server, port, caFile := certifiedServer(t, sandbox.Options{Encryption: sandbox.EncryptionRequired})
	otherCA, _ := nodetest.CertificateFiles(t)
	trusted, untrusted := "{server_name: localhost, ca_file: '"+caFile+"'}", "{server_name: localhost, ca_file: '"+otherCA+"'}"
	const refusal = "bucket b: the server works with the running settings"
	stopped := nodetest.Port(t)
	for name, tc := range map[string]struct {
		settings              string
		port, runningPort     int
		runningError, refusal string
	}{
		"the right CA":          {settings: trusted, port: port, runningPort: port},
		"another CA":            {settings: untrusted, port: port, runningPort: port, refusal: refusal},
		"no encryption":         {settings: `{mode: "off"}`, port: port, runningPort: port, refusal: refusal},
		"it fails already":      {settings: untrusted, port: port, runningPort: port, runningError: "unknown authority"},
		"it has just gone down": {settings: untrusted, port: stopped, runningPort: stopped},
		"a new address":         {settings: untrusted, port: port, runningPort: stopped},
	} {
		t.Run(name, func(t *testing.T) {
			health := status.Health{Started: time.Now().Add(-time.Hour), Buckets: []status.BucketHealth{
				{ID: "b", Address: fmt.Sprint(remoteHost, ":", tc.runningPort), Error: tc.runningError},
			}}
			running := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(health) }))
			defer running.Close()
			o := operator{t, t.TempDir()}
			o.write("buckets.yaml", fmt.Sprintf(`
proxy: {listen_addr: 127.0.0.1, admin_addr: 127.0.0.1, health_check_port: %d}
buckets: [{id: b, max_connections: 1, host: %s, port: %d, backend_tls: %s}]
`, running.Listener.Addr().(*net.TCPAddr).Port, remoteHost, tc.port, tc.settings))
			if tc.refusal == "" {
				o.do(0, []string{"takeover"}, layoutPrefix)
			} else {
				o.do(1, []string{"takeover"}, tc.refusal)
			}
		})
	}
	if logins := server.Stats().TotalLogins; logins > 0 {
		t.Errorf("the server has received %d logins", logins)
	}
}
