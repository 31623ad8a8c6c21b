package command

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

func TestFilesCountAsEditedSinceTheOldVersionsLastLoad(t *testing.T) {
	t.Parallel()
	before, after := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	for name, tc := range map[string]struct {
		version           string
		started, reloaded time.Time
		servers           int
		edited            bool
	}{
		"edited":           {"0.1.0", before, before, 1, true},
		"reloaded since":   {"0.1.0", before, after, 1, false},
		"without a metric": {"0.1.0", after, time.Time{}, 1, false},
		"the same version": {programVersion(), before, before, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/health" {
					_ = json.NewEncoder(w).Encode(status.Health{Version: tc.version, Started: tc.started, Buckets: []status.BucketHealth{{ID: "b"}}})
				} else if !tc.reloaded.IsZero() {
					fmt.Fprintln(w, "proxy_config_last_reload_success_timestamp_seconds", tc.reloaded.Unix())
				}
			}))
			defer old.Close()
			src := configs.Sources{Files: []string{filepath.Join(t.TempDir(), "proxy.yaml")}}
			text := fmt.Sprintf("proxy: {listen_addr: 127.0.0.1, admin_addr: 127.0.0.1, health_check_port: %d}", old.Listener.Addr().(*net.TCPAddr).Port)
			if err := os.WriteFile(src.Files[0], []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Chtimes(src.Files[0], time.Time{}, before.Add(-time.Hour)); err != nil { // as a package does
				t.Fatal(err)
			}
			if got := describeOldVersion(t.Context(), src, new(configs.Config)); got.Edited != tc.edited || len(got.Health.Buckets) != tc.servers {
				t.Errorf("%+v", got)
			}
		})
	}
}
