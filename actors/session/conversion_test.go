package session

import (
	"bytes"
	"testing"

	"sluice.internal/sluice.git/actors/session/conversion"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// trustsCode avoids the pins of a late lookup.
func trustsCode(o *setup) { o.transaction.StoredCode = nil }

// reloadPooling gives new logins the raised reasons, or session pooling if that is among them.
func (n *node) reloadPooling(raised ...statement.Reason) {
	settings := transactionSettings()
	settings.Raised = statement.SetOf(raised...)
	n.changeRouting(func(r *Routing) {
		r.Unconverted = func(_ *tds.Login7, b *Bucket) *TransactionSettings { return b.Transaction }
		r.Pooling = func(*tds.Login7, *Bucket) (*TransactionSettings, *Observing) {
			if settings.Raised.Has(statement.SessionPooling) {
				return nil, nil
			}
			return settings, nil
		}
	})
}

// convert surveys the clients, and converts them if fits is set.
func (n *node) convert(fits bool) conversion.Count {
	counts, convert := n.srv.SurveyConversions()
	convert(func(string) bool { return fits })
	return counts["b1"]
}

// pinsAfter returns the reasons that pin the node's only client after a batch.
func (n *node) pinsAfter(c *tdstest.Client, batch string) (reasons string) {
	n.t.Helper()
	query(n.t, c, batch)
	for _, p := range n.srv.sessions.conns()[0].Pins.Snapshot().Pins() {
		reasons += p.Reason
	}
	return reasons
}

func TestRaisedReasonsReachAConnectedClient(t *testing.T) {
	t.Parallel()
	for reason, batch := range map[statement.Reason]string{
		statement.SessionPooling: "SELECT 1",
		statement.SetOption:      "SET NOCOUNT ON",
		statement.SPID:           "SELECT @@SPID",
		statement.UnseenCode:     "DECLARE @s nvarchar(20) = N'SELECT 1' EXEC(@s)",
	} {
		t.Run(reason.String(), func(t *testing.T) {
			t.Parallel()
			n := startProcesses(t, trustsCode, withAliases).from
			c := n.connect(credentials())
			n.reloadPooling(reason)
			n.convert(true)
			if got := n.convert(false); got != (conversion.Count{Affected: 1}) {
				t.Errorf("before the conversion: %+v", got)
			}
			if got := n.pinsAfter(c, batch); got != "" {
				t.Errorf("after a withdrawn conversion, the client is pinned by %s", got)
			}
			n.convert(true)
			if got := n.pinsAfter(c, batch); got != reason.String() {
				t.Errorf("after the conversion, the client is pinned by %q", got)
			}
			n.reloadPooling()
			if got := n.convert(true); got != (conversion.Count{Holding: 1}) {
				t.Errorf("after a further reload: %+v", got)
			}
			if got := n.pinsAfter(c, batch); got != reason.String() {
				t.Errorf("after a further reload, the client is pinned by %q", got)
			}
		})
	}
}

func TestClientIsConvertedOnABackendWithItsOwnHostName(t *testing.T) {
	t.Parallel()
	n := startProcesses(t, trustsCode).from
	login := credentials()
	login.Login.HostName = "till-1"
	c := n.connect(login)
	query(t, c, "SET DATEFIRST 3")
	query(t, c, "BEGIN TRAN INSERT items (n) VALUES (1)")
	n.reloadPooling(statement.SessionPooling)
	n.convert(true)
	query(t, c, "INSERT items (n) VALUES (2)")
	query(t, c, "COMMIT")
	if got := n.pinsAfter(c, "SELECT 1"); got != "session_pooling" {
		t.Errorf("the client is pinned by %q", got)
	}
	holdsOnServer(t, c, "HOST_NAME() = 'till-1' AND @@DATEFIRST = 3 AND (SELECT COUNT(*) FROM items) = 2")
	n.srv.Work(func(d Doing) {
		if d.Pool || len(d.Pins) > 0 {
			t.Errorf("the client does not count as session-pooled: %+v", d)
		}
	})
}

func TestUnconvertedClientPassesWithItsOwnReasons(t *testing.T) {
	t.Parallel()
	for _, added := range []statement.Reason{statement.SessionPooling, statement.SetOption} {
		p := startProcesses(t, trustsCode)
		p.from.reloadPooling(statement.SPID)
		c := p.from.connect(credentials())
		p.to.reloadPooling(statement.SPID)
		if state := p.pass(); bytes.Contains(state, []byte("Unconverted")) || p.from.srv.TakeUnconverted() {
			t.Error("a client with the configured reasons counts as unconverted, so an older release would decline it")
		}
		p.to.awaitNoClients()
		p.from.reloadPooling(statement.SPID, added)
		p.to.reloadPooling(statement.SPID, added)
		p.pass()
		if !p.from.srv.TakeUnconverted() {
			t.Errorf("%s: the arrival is not noted", added)
		}
		if got := p.from.pinsAfter(c, "SET NOCOUNT ON"); got != "" {
			t.Errorf("%s: the upgrade has converted the client, which is pinned by %q", added, got)
		}
		if got := p.from.pinsAfter(c, "SELECT @@SPID"); got != "spid" {
			t.Errorf("%s: the client has lost its raised reason, and is pinned by %q", added, got)
		}
		if got := p.from.convert(true); got != (conversion.Count{Affected: 1, Kept: 1}) {
			t.Errorf("%s: %+v", added, got)
		}
	}
}
