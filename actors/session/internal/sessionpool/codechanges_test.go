package sessionpool

import (
	"testing"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/tds"
)

func TestDDLIsFoundAcrossWrites(t *testing.T) {
	text := tds.AppendUTF16(nil, "ALTER PROCEDURE p AS SELECT 1")
	for cut := range len(text) {
		reported := 0
		changes := &client.CodeChanges{Changed: func(string) { reported++ }}
		changes.Wanted.Store(true)
		conn := client.New(new(client.Host), nil, nil)
		conn.Route(&client.Bucket{CodeChanges: changes})
		first := tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 512, text[:cut])
		first[1] &^= byte(tds.StatusEOM)
		var w changeWatch
		w.passed(conn, first)
		w.passed(conn, tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 512, text[cut:]))
		w.answered(conn, true, false, false)
		if reported != 1 || w.carried != nil {
			t.Errorf("cut at byte %d: %d reports, state %v", cut, reported, w.carried)
		}
	}
}
