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
	release      releasetest.Release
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
	releases := releasetest.All()
	for _, r := range releases {
		t.Run(r.TestName(), func(t *testing.T) {
			t.Parallel()
			p := programs{release: r, current: now}
			p.old, p.source = r.Build(t)
			for _, check := range []struct {
				name    string
				run     func(*testing.T, programs)
				applies bool
			}{
				{"nodes are replaced one by one, and back", replacedNodes, true},
				{"slots of killed processes come back", killedProcesses, true},
				{"slots of vanished machines come back", vanishedMachines, !r.SameSlots},
				{"commands have the former flags", sameFlags, true},
				{"nodes answer each other's calls", callsBetweenVersions, r.Calls},
				{"pauses apply to both versions", pausesBetweenVersions, r.Calls},
				{"requests to close connections reach both versions", closeIdleBetweenVersions, r.Calls},
				// These two tests depend on the layout of the first release's source.
				{"answers have the former names and types", sameResponses, r == releases[0]},
				{"former examples start a node", firstReleaseExamples, r == releases[0]},
				{"answers have the latest names and types", sameResponsesAsLatest, r == releases[len(releases)-1]},
			} {
				if check.applies {
					t.Run(check.name, func(t *testing.T) {
						t.Parallel()
						check.run(t, p)
					})
				}
			}
		})
	}
}
