//go:build linux

package windows

import (
	"archive/zip"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// hangTimeout is a generous timeout that only turns a hang into a failure. Sluice's own
// timeouts are set to it too.
const hangTimeout = 3 * time.Minute

const (
	version = "1.2.3"
	home    = `C:\Program Files\Sluice` // where the install page unpacks the archive
	binary  = home + `\sluice.exe`
)

// All scenarios share one Wine prefix, because creating it takes several seconds.
func TestProgramUnderWine(t *testing.T) {
	m := newMachine(t)
	for name, scenario := range map[string]func(*testing.T, *machine){
		"demo":              testDemo,
		"verify":            testVerify,
		"upgrade":           testUpgrade,
		"pfx":               testCertificateFromPFX,
		"service":           testServiceLifecycle,
		"forced stop":       testServiceStopsAtTheTimeout,
		"bad configuration": testServiceWithBadConfiguration,
		"install page":      testInstallPage,
		"connection limit":  testConnectionLimit,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t, m)
		})
	}
}

// machine is a Windows machine with the unpacked archive.
type machine struct {
	*wine

	mu    sync.Mutex
	ports *rig.PortPicker
}

func newMachine(t *testing.T) *machine {
	requireWine(t)
	dist := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "run", "-C", "../dist", "-trimpath", ".",
		"--version", version, "--targets", "windows/amd64", "--sbom=false", "--to", dist)
	build.Env = append(build.Environ(), "CGO_ENABLED=0", "SOURCE_DATE_EPOCH=1000000000")
	w := bootWine(t)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the archive: %v\n%s", err, out)
	}
	w.awaitBoot(t)

	const folder = "sluice_" + version + "_windows_amd64"
	m := &machine{wine: w, ports: rig.NewPortPicker()}
	archive, err := zip.OpenReader(filepath.Join(dist, folder+".zip"))
	check(t, err)
	unpacked := t.TempDir()
	check(t, os.CopyFS(unpacked, archive))
	check(t, archive.Close())
	check(t, os.Rename(filepath.Join(unpacked, folder), m.hostPath(home)))
	return m
}

// sluice runs a command that must succeed, and returns its output.
func (m *machine) sluice(t *testing.T, args ...string) string {
	t.Helper()
	out, status := m.run(t, binary, args...)
	if status != 0 {
		t.Fatalf("sluice %q: exit status %d\n%s", args, status, out)
	}
	return out
}

// sluiceFails runs a command that must exit with status 1, and returns its output.
func (m *machine) sluiceFails(t *testing.T, args ...string) string {
	t.Helper()
	out, status := m.run(t, binary, args...)
	if status != 1 {
		t.Fatalf("sluice %q: exit status %d, want 1\n%s", args, status, out)
	}
	return out
}

func (m *machine) port(t *testing.T) int {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	port, err := m.ports.Take()
	check(t, err)
	return port
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
