package leak

import (
	"fmt"
	"slices"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// onePlayer returns a player that the test controls directly.
func onePlayer(t *testing.T) *player {
	t.Helper()
	x := trial{clients: 1, backends: 1, seed: *flagSeed}
	x.prepare()
	x.start(t)
	p := newPlayer(&x, 0)
	t.Cleanup(p.leave)
	if err := p.begin(); err != nil {
		t.Fatal(err)
	}
	return p
}

// A request that was cancelled has run on one side and not on the other. The session state that it
// leaves must not count as a difference later.
func TestLeakCancelledOnOneSide(t *testing.T) {
	for side, where := range []string{"through the node", "alone"} {
		t.Run(where, func(t *testing.T) {
			p := onePlayer(t)
			if err := p.insertIdentity(); err != nil {
				t.Fatal(err)
			}
			a := comparedRequest{send: func(c *tdstest.Client, _ int) error {
				return c.Batch(fmt.Sprintf("INSERT app1.dbo.%s (v) VALUES (5)", p.table()), 0)
			}}
			if r, err := p.sides[side].send(&a, side); err != nil || r.Err() != nil {
				t.Fatal(err, r.Err())
			}
			if err := p.renew(); err != nil {
				t.Fatal(err)
			}
			if err := p.insertNone(); err != nil {
				t.Error(err)
			}
		})
	}
}

// A response that an attention interrupted is not compared, even after earlier errors. A response
// that ends with its own error is compared.
func TestLeakCutShort(t *testing.T) {
	const failed, more = tds.DoneError, tds.DoneMore
	fault := tds.ServerError{Number: 545, Class: 16, Text: "failed"}
	done := func(status tds.DoneStatus) []byte { return tds.Done{Status: status}.Append(nil, tds.V74) }
	for name, c := range map[string]struct {
		tokens [][]byte
		want   bool
	}{
		"before it ran":                   {[][]byte{done(failed)}, true},
		"behind a statement":              {[][]byte{done(more), done(failed)}, true},
		"behind a failed statement":       {[][]byte{fault.Append(nil, tds.V74), done(failed | more), done(failed)}, true},
		"failed":                          {[][]byte{fault.Append(nil, tds.V74), done(failed)}, false},
		"failed behind a statement":       {[][]byte{done(more), fault.Append(nil, tds.V74), done(failed)}, false},
		"whole":                           {[][]byte{done(0)}, false},
		"whole behind a failed statement": {[][]byte{fault.Append(nil, tds.V74), done(failed | more), done(0)}, false},
	} {
		r, err := tdstest.ParseResponse(tds.Message{Payload: slices.Concat(c.tokens...)}, tds.V74)
		if err != nil {
			t.Fatal(err)
		}
		if got := wasInterrupted(&r); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
