package rig

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"sluice.internal/sluice.git/internal/testing/releasetest"
	"sluice.internal/sluice.git/sandbox/redisd"
)

// programs are the binaries of a release and of the current version.
type programs struct {
	old, current string
	source       string // directory with all files of the release
}

const redisProgram = "redis-server"

// needRedis substitutes the test binary for Redis if that is not installed.
func needRedis(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath(redisProgram); err == nil {
		return
	}
	self, err := os.Executable()
	dir := t.TempDir()
	if err == nil {
		err = os.Symlink(self, filepath.Join(dir, redisProgram))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+string(filepath.ListSeparator)+os.Getenv("PATH"))
}

// embeddedRedis serves at the port of its command line until it is killed.
func embeddedRedis() {
	port := os.Args[slices.Index(os.Args, "--port")+1]
	if _, err := redisd.Start(net.JoinHostPort("127.0.0.1", port)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	select {}
}

// Stored data is readable in every later release, and old and new nodes run side by side.
func TestProgramWithEarlierReleases(t *testing.T) {
	needRedis(t)
	now, err := Build(t.Context(), t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range releasetest.All() {
		t.Run(r.Version, func(t *testing.T) {
			t.Parallel()
			p := programs{current: now}
			p.old, p.source = r.Build(t)
			for _, check := range []struct {
				name string
				run  func(*testing.T, programs)
			}{
				{"nodes are replaced one by one, and back", replacedNodes},
				{"slots of killed processes come back", killedProcesses},
				{"slots of vanished machines come back", vanishedMachines},
				{"commands have the former flags", sameFlags},
				{"nodes answer each other's calls", callsBetweenVersions},
				{"pauses apply to both versions", pausesBetweenVersions},
				{"requests to close connections reach both versions", closeIdleBetweenVersions},
				{"answers have the same names and types", sameResponses},
			} {
				t.Run(check.name, func(t *testing.T) {
					t.Parallel()
					check.run(t, p)
				})
			}
		})
	}
}
