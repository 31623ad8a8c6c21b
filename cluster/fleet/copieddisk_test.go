package fleet_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// copyToAnotherBoot copies a state file to a directory, as an image does for a machine with another boot ID.
func copyToAnotherBoot(t *testing.T, path, dir string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var record map[string]json.RawMessage
	if err := json.NewDecoder(bytes.NewReader(b)).Decode(&record); err != nil {
		t.Fatal(err)
	}
	record["boot"] = json.RawMessage(`"another"`)
	if b, err = json.Marshal(record); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, filepath.Base(path)), b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// This test follows "Disk images and backups" in docs/fleet.md.
func TestNodeFromACopiedDisk(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		witnesses []string
		noRedis   bool
	}{
		"renewed in Redis":                {},
		"renewed at the witnesses":        {witnesses: []string{"node-2"}, noRedis: true},
		"copy with the name of a witness": {witnesses: []string{"node-1"}, noRedis: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const limit = 8
			r := nodetest.NewFleet(t, limit, tc.witnesses...)
			r.UseShippedLoans()
			r.StartAll(nodetest.Names(2)...)
			original := r.Nodes[0]
			session := original.Fleet().View().Session
			edit := nodetest.BeginHolding(t, original.Conn(t, "app1"))

			c := r.Config("node-1")
			c.Limits.StateDir = t.TempDir()
			copyToAnotherBoot(t, filepath.Join(r.StateDir, "sluice-test-node-1.state"), c.Limits.StateDir)
			if tc.noRedis {
				r.Redis.Stop(false)
			}
			copied := nodetest.Start(t, c)
			nodetest.Eventually(t, "the copy notices the original", func() bool {
				return strings.Contains(copied.Log.String(), "state file belongs to a node that is still running")
			})
			if err := edit.Commit(); err != nil {
				t.Errorf("commit on the original: %v", err)
			}
			if tc.noRedis {
				return
			}
			copied.End(copied.Close)
			c = r.Config("node-3")
			c.Limits.StateDir = t.TempDir()
			nodetest.One[int](t, nodetest.Start(t, c).Conn(t, "app1"), "SELECT 1")
			if _, kept := nodetest.SessionsOf(t, nodetest.Ledger(t, r.Redis.Addr(), "test"), "node-1")[session]; !kept {
				t.Errorf("the ledger has lost %s", session)
			}
			r.CheckPeak(limit)
		})
	}
}
