package session

import (
	"bytes"
	"errors"
	"net"
	"os"
	"testing"

	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// withAliases gives a node numbers for clients that fetch @@SPID.
func withAliases(o *setup) {
	p := spidalias.NewPool()
	p.Claim(&spidalias.Others{})
	p.Confirm(&spidalias.Others{})
	o.transaction.Aliases = p.NewBucket()
}

func TestAliasPassesWithItsHistory(t *testing.T) {
	t.Parallel()
	p := startProcesses(t, withAliases, func(o *setup) { o.transaction.IdentityHold = 0 })
	c := p.from.connect(credentials())
	const fetch = "SELECT CAST(@@SPID AS nvarchar(5))"
	before := query(t, c, fetch).Message.Payload
	alias, err := tds.Texts(before, tds.V74, false)
	if err != nil {
		t.Fatal(err)
	}
	query(t, c, "DELETE items WHERE n = "+alias[0])
	if state, err := passed.Decode(p.pass()); err != nil || state.SPIDAlias == nil || !state.SPIDAlias.Low {
		t.Fatalf("the state has no alias that 0.20.0 would decline: %v", err)
	}
	if after := query(t, c, fetch).Message.Payload; !bytes.Equal(before, after) {
		t.Errorf("the response changed from %x to %x", before, after)
	}
	r, err := c.Query("DELETE items WHERE n = @@SPID")
	if e, ok := errors.AsType[*tds.ServerError](r.Err()); err != nil || !ok || e.Number != int32(refusal.SPIDAlias) {
		t.Errorf("a use of the server's ID gave %v, %v", err, r.Err())
	}
}

// The client has fetched the alias 10080, and sent it back.
func TestReleasedClientKeepsItsAlias(t *testing.T) {
	t.Parallel()
	state, err := os.ReadFile("testdata/0.20.0/passed-with-alias.json")
	if err != nil {
		t.Fatal(err)
	}
	p := startProcesses(t, withAliases)
	socket, peer := net.Pipe()
	defer peer.Close()
	a, err := p.from.srv.Arrive(state, socket)
	if err != nil {
		t.Fatal(err)
	}
	a.Commit()
	d := p.stop()
	defer d.Resume()
	if want := `"SPIDAlias":{"Number":10080,"FetchedByProgram":true,"SentBack":true}`; !bytes.Contains(d.State, []byte(want)) {
		t.Errorf("a rollback would get %s", d.State)
	}
}

func TestFetchPinsWithoutAFreeNumber(t *testing.T) {
	t.Parallel()
	p := startProcesses(t, func(o *setup) { o.transaction.Aliases = spidalias.NewPool().NewBucket() })
	if got := p.from.pinsAfter(p.from.connect(credentials()), "SELECT @@SPID"); got != "spid" {
		t.Errorf("the pins are %q", got)
	}
}
