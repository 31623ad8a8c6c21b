package storedcode

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

// While the mentions are unknown, every writing transaction restores all of its client's tables.
func TestMentionsAreKnownSoonAfterADeployment(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change("DROP PROC secret") // hidden code may name any table
		r.lookupTime = 10 * ms
		mentions := func() TableMentions {
			k := r.read("SELECT a FROM plain")
			k.expect("a read", readonly.None)
			for range 10 {
				MentionedTables(&k.Client)
				advanceTime(100 * time.Millisecond)
			}
			return MentionedTables(&k.Client)
		}
		if m := mentions(); m.Has("#log") {
			t.Errorf("before the deployment: %v", m)
		}
		r.change("CREATE PROC logger AS INSERT #log VALUES (1)")
		r.lib.Changed("db")
		if m := mentions(); !m.Has("#log") || m.Has("#other") {
			t.Errorf("after the deployment: %v", m)
		}
	})
}
