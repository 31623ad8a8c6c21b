//go:build unix

package command

import (
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

func TestCheckAsThePackagedService(t *testing.T) {
	if _, err := user.Lookup("daemon"); err != nil {
		t.Skip("there is no account to stand for the service:", err)
	}
	o := operator{t, t.TempDir()}
	share := func(path string) string {
		if err := os.Chmod(path, 0o755); err != nil {
			t.Fatal(err)
		}
		return path
	}
	share(filepath.Dir(share(o.dir)))
	load := func(tenants string) (*configs.Config, error) {
		t.Chdir(o.dir)
		share(o.write("buckets.yaml", "buckets: [{id: b1, host: h, max_connections: 5}]\ndirectory: {file: "+tenants+"}"))
		return unit{"daemon", o.dir, "/state"}.load(t.Context(), configs.Sources{Files: []string{"buckets.yaml"}, EnvFile: "sluice.env"})
	}
	tenants := o.write("tenants.csv", "t1,b1\n")
	if _, err := load("tenants.csv"); err == nil || !strings.Contains(err.Error(), "absolute path") {
		t.Errorf("a relative path: %v", err)
	}
	if os.Geteuid() == 0 {
		_, err := load(tenants)
		if err == nil || !strings.Contains(err.Error(), tenants) {
			t.Fatalf("a file that only root can read: %v", err)
		}
		if strings.Contains(err.Error(), "buckets.yaml") {
			t.Skip("other accounts cannot enter the temporary directory")
		}
	}
	for variables, want := range map[string]string{"": "/state", "SLUICE_LIMITS_STATE_DIR=" + o.dir: o.dir} {
		o.write("sluice.env", variables)
		if cfg, err := load(share(tenants)); err != nil || cfg.Limits.StateDir != want {
			t.Errorf("the state directory is not %s: %v", want, err)
		}
	}
}

func TestPackagedUnitMatchesItsFile(t *testing.T) {
	text, err := os.ReadFile("../../../../../docker/systemd/sluice.service")
	if err != nil || strings.Contains(string(text), "WorkingDirectory") {
		t.Fatal("the unit must start in /:", err)
	}
	u := packagedUnit()
	for _, want := range []string{"\nUser=" + u.user + "\n", "SLUICE_LIMITS_STATE_DIR=" + u.stateDir + "\n", u.configDir + "/sluice.env", "ProtectHome=true", "PrivateTmp=true"} {
		expectText(t, "the unit", string(text), want)
	}
}
