package node_test

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
)

var spidObjects = []string{
	"CREATE TABLE parts (n int) CREATE TABLE copies (n int) CREATE TABLE sessions (id int)",
	"CREATE TRIGGER check_parts ON parts AFTER INSERT AS INSERT sessions VALUES (@@SPID)",
	"CREATE VIEW all_parts AS SELECT n FROM parts",
	"CREATE VIEW own_sessions AS SELECT id FROM sessions WHERE id = @@SPID",
	"CREATE PROCEDURE part_list AS CREATE TABLE #r (n int) INSERT #r SELECT n FROM all_parts SELECT n FROM #r",
	"CREATE PROCEDURE log_session AS INSERT sessions VALUES (@@SPID)",
	"CREATE PROCEDURE browses AS BEGIN TRY SELECT n FROM stock END TRY BEGIN CATCH EXEC log_session END CATCH",
	"CREATE PROCEDURE labels AS DECLARE @t TABLE (id int) INSERT @t VALUES (@@SPID) SELECT n FROM stock",
}

// newSPIDClient returns a client of a node with the given pin settings.
func newSPIDClient(t *testing.T, version tds.Version, inspects bool, pins configs.Pins) inspectedClient {
	t.Helper()
	n, direct := habitNode(t, inspects, spidObjects...)
	plain := n.config
	n.config = func(queueTimeout time.Duration) *configs.Config {
		config := plain(queueTimeout)
		config.Buckets[0].Pins = &pins
		return config
	}
	n.ReloadWith(t, n.config(time.Minute))
	l := login("app1")
	l.Version = version
	return inspectedClient{loginTo(t, n.Node, l), n, direct, n.Conn(t, "app1")}
}

// expectSharingAfter runs each text, and checks whether another client then gets the connection.
func (send textSender) expectSharingAfter(t *testing.T, c inspectedClient, shares bool, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err := send(c.Client, text); err != nil {
			t.Fatal(err)
		}
		if r, err := c.Read(); err != nil || r.Err() != nil {
			t.Fatalf("%s returned %v, %v", text, r.Err(), err)
		}
		c.runThenShare(t, shares)
	}
}

func TestTriggerPinsOnlyWriters(t *testing.T) {
	t.Parallel()
	forEachSender(t, func(t *testing.T, version tds.Version, send textSender) {
		c := newSPIDClient(t, version, false, configs.Pins{})
		send.expectSharingAfter(t, c, true,
			"EXEC part_list",
			"DECLARE @t TABLE (n int) INSERT @t SELECT n FROM all_parts",
			"CREATE TABLE #t (n int) INSERT #t SELECT n FROM parts DROP TABLE #t",
			"INSERT copies SELECT n FROM parts")
		send.expectSharingAfter(t, c, false, "IF 1 = 0 INSERT all_parts SELECT n FROM copies")
	})
}

func TestSilencedSPIDInStoredCodeIsNoObstacle(t *testing.T) {
	t.Parallel()
	forEachSender(t, func(t *testing.T, version tds.Version, send textSender) {
		silenced := configs.Pins{Silence: []string{"spid"}}
		c := newSPIDClient(t, version, false, silenced)
		run(t, c.Client, implicitOn)
		send.expectSharingAfter(t, c, true, "EXEC labels", "SELECT id FROM own_sessions")

		c = newSPIDClient(t, version, true, silenced)
		run(t, c.Client, implicitOn)
		send.expectSharingAfter(t, c, true, "EXEC browses")
		send.expectSharingAfter(t, c, false, "EXEC log_session")
	})
}

func TestOtherUsesOfSPIDKeepTheConnection(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		pins configs.Pins
		text string
	}{
		"default":  {configs.Pins{}, "EXEC browses"},
		"raised":   {configs.Pins{Raise: []string{"spid"}}, "EXEC labels COMMIT"},
		"own text": {configs.Pins{Silence: []string{"spid"}}, "SELECT @@SPID FROM stock"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newSPIDClient(t, tds.V71, true, test.pins).runThenShare(t, false, implicitOn, readsStock, test.text)
		})
	}
}
