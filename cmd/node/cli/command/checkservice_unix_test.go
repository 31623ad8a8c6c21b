//go:build unix

package command

import (
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testcap"
)

// packagedService is the configuration directory of a service that runs as the user daemon.
type packagedService struct{ operator }

func newPackagedService(t *testing.T) packagedService {
	if _, err := user.Lookup("daemon"); err != nil {
		t.Skip("there is no account to stand for the service:", err)
	}
	s := packagedService{operator{t, t.TempDir()}}
	s.share(filepath.Dir(s.share(s.dir)))
	return s
}

// share lets every user read a path, and returns it.
func (s packagedService) share(path string) string {
	if err := os.Chmod(path, 0o755); err != nil {
		s.t.Fatal(err)
	}
	return path
}

func (s packagedService) load(tenants string) (*configs.Config, error) {
	s.t.Chdir(s.dir)
	s.share(s.write("buckets.yaml", "buckets: [{id: b1, host: h, max_connections: 5}]\ndirectory: {file: "+tenants+"}"))
	return unit{"daemon", s.dir, "/state"}.load(s.t.Context(), configs.Sources{Files: []string{"buckets.yaml"}, EnvFile: "sluice.env"})
}

func TestCheckAsThePackagedService(t *testing.T) {
	s := newPackagedService(t)
	tenants := s.share(s.write("tenants.csv", "t1,b1\n"))
	if _, err := s.load("tenants.csv"); err == nil || !strings.Contains(err.Error(), "absolute path") {
		t.Errorf("a relative path: %v", err)
	}
	for variables, want := range map[string]string{"": "/state", "SLUICE_LIMITS_STATE_DIR=" + s.dir: s.dir} {
		s.write("sluice.env", variables)
		cfg, err := s.load(tenants)
		skipIfHidden(t, err)
		if err != nil || cfg.Limits.StateDir != want {
			t.Errorf("the state directory is not %s: %v", want, err)
		}
	}
}

func TestCheckFindsAFileThatTheServiceCannotRead(t *testing.T) {
	testcap.OtherAccounts(t)
	s := newPackagedService(t)
	tenants := s.write("tenants.csv", "t1,b1\n")
	_, err := s.load(tenants)
	if err == nil || !strings.Contains(err.Error(), tenants) {
		t.Fatalf("a file that only root can read: %v", err)
	}
	skipIfHidden(t, err)
}

// skipIfHidden skips the test if the service cannot even read a file that the test has shared.
func skipIfHidden(t *testing.T, err error) {
	if err != nil && strings.Contains(err.Error(), "cannot read these files") && strings.Contains(err.Error(), "buckets.yaml") {
		t.Skip("other accounts cannot enter the temporary directory")
	}
}

func TestPackagedUnitMatchesItsFile(t *testing.T) {
	text, err := os.ReadFile("../../../../docker/systemd/sluice.service")
	if err != nil || strings.Contains(string(text), "WorkingDirectory") {
		t.Fatal("the unit must start in /:", err)
	}
	u := packagedUnit()
	for _, want := range []string{"\nUser=" + u.user + "\n", "SLUICE_LIMITS_STATE_DIR=" + u.stateDir + "\n", u.configDir + "/sluice.env", "ProtectHome=true", "PrivateTmp=true"} {
		expectText(t, "the unit", string(text), want)
	}
}
