package fleet

import (
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/limits"
)

// Never regenerate the files in testdata; internal/testing/releasetest/DESIGN.md says how they were made.
func TestReleasedStateFilesOpen(t *testing.T) {
	const boot = "ba98611a-0499-4f7e-a1c8-d12d4ff8289b"
	withWatch := func(pid int, started uint64, session limits.Session) stateRecord {
		return stateRecord{
			PID: pid, Started: started, Boot: boot, Sessions: []limits.Session{session},
			Ports: []int{27020, 27021}, KeepAlive: 40 * time.Second, Watch: watchRecord{Version: 1, Period: 6 * time.Second},
		}
	}
	for release, files := range map[string][]stateRecord{
		"0.1.0": {{PID: 15009, Started: 1266501, Boot: boot, Sessions: []limits.Session{"node-1#1", "node-1#2"}, LentUntil: 90 * time.Second}},
		"0.19.0": {
			withWatch(7135, 1244716, "node-1#102524e61d654300/1"),
			withWatch(7366, 1245855, "node-1#dc17ddaf8eb6db0b/1"),
			withWatch(7408, 1246284, "node-1#fabeb80aabadfa27/1"),
		},
	} {
		c := stateConfig(t)
		c.Gossip.ClusterName, c.Proxy.InstanceID = "fleet", "node-1"
		if err := os.CopyFS(c.Limits.StateDir, os.DirFS("testdata/"+release)); err != nil {
			t.Fatal(err)
		}
		for i, want := range files {
			path := statePaths(c)[i]
			f, got, err := lockState(path)
			if err != nil {
				t.Fatal(err)
			}
			f.Close()
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s, file %d: read %+v, want %+v", release, i+1, got, want)
			}
			s, err := openState(c, path)
			if err != nil {
				t.Fatal(err)
			}
			s.close()
			if !slices.Equal(s.predecessor.Sessions, want.Sessions) || s.predecessor.Watch.Period < max(want.Watch.Period, time.Second) {
				t.Errorf("%s, file %d: a new process inherits %+v", release, i+1, s.predecessor)
			}
		}
	}
}
