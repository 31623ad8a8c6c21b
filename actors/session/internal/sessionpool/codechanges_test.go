package sessionpool

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

func TestDDLIsFoundAcrossWrites(t *testing.T) {
	text := tds.AppendUTF16(nil, "ALTER PROCEDURE p AS SELECT 1")
	for cut := range len(text) {
		reported := 0
		changes := &client.CodeChanges{Changed: func(storedcode.Change) { reported++ }}
		changes.Wanted.Store(true)
		conn := client.New(new(client.Host), nil, nil)
		conn.Route(&client.Bucket{CodeChanges: changes})
		first := tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 512, text[:cut])
		first[1] &^= byte(tds.StatusEOM)
		var w changeWatch
		w.scanRequest(conn, first)
		w.scanRequest(conn, tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 512, text[cut:]))
		w.onResponseEnd(conn, responseEnd{last: true})
		if reported != 1 || w.partialScan != nil {
			t.Errorf("cut at byte %d: %d reports, state %v", cut, reported, w.partialScan)
		}
	}
}

func TestReplacedDatabasesAreAnnounced(t *testing.T) {
	// The last name stands for the client's current database, which is unknown here.
	for text, want := range map[string]string{
		"RESTORE DATABASE a FROM DISK = 'f'":   "a *",
		"DROP PROC p RESTORE LOG a":            "a *",
		"ALTER DATABASE a MODIFY NAME = b":     "a b *",
		"CREATE DATABASE a ON (x) FOR ATTACH":  "a *",
		"DROP TABLE a.dbo.t":                   "a *",
		"EXEC sp_attach_db 'a', 'f'":           "*",
		"RESTORE HEADERONLY FROM DISK = 'log'": "",
	} {
		var got []string
		changes := &client.CodeChanges{Changed: func(c storedcode.Change) { got = append(got, c.Database) }}
		changes.Wanted.Store(true)
		conn := client.New(new(client.Host), nil, nil)
		conn.Route(&client.Bucket{CodeChanges: changes})
		var w changeWatch
		w.scanRequest(conn, tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 512, tds.AppendUTF16(nil, text)))
		w.onResponseEnd(conn, responseEnd{last: true})
		if strings.Join(got, " ") != want {
			t.Errorf("%s: announced %q, want %q", text, got, want)
		}
	}
}
