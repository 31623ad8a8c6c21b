package clientstate

import (
	"testing"

	"sluice.internal/sluice.git/actors/session/txpool/serversession"
)

// The client gets back a backend that no other client has used, but its tables may have changed on another.
func TestEarlierTablesAreReset(t *testing.T) {
	for name, test := range map[string]struct {
		left   serversession.Tables
		saved  *SavedTables
		resets bool
	}{
		"no tables":      {},
		"current copy":   {serversession.Tables{Copy: 2}, &SavedTables{ID: 2}, false},
		"older copy":     {serversession.Tables{Copy: 1}, &SavedTables{ID: 2}, true},
		"dropped since":  {serversession.Tables{Copy: 1}, nil, true},
		"partial copy":   {serversession.Tables{Copy: 2, Partial: true}, &SavedTables{ID: 2}, true},
		"node's options": {serversession.Tables{Copy: 2, Revert: "SET NOCOUNT ON"}, &SavedTables{ID: 2}, true},
	} {
		s := newShell()
		s.run("CREATE TABLE #t (a int)", false)
		s.TrackTables(0, 0, true)
		server := s.server
		s.Detach(false)
		server.Tables, s.Tables().Saved = test.left, test.saved
		s.Attach(server, 1, 0, s.Settings())
		if server.NeedsReset() != test.resets || test.resets && test.saved != nil && server.Tables.Copy != 0 {
			t.Errorf("%s: reset: %t, copy: %d", name, server.NeedsReset(), server.Tables.Copy)
		}
	}
}
