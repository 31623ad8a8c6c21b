package response

import (
	"slices"
	"testing"

	"sluice.internal/sluice.git/tds"
)

type handler struct{ Summary }

func (h *handler) Token(t tds.Token, body []byte, _ int) error { return h.Add(t, body, tds.V74) }

// summarize parses tokens in chunks of the given size.
func summarize(t *testing.T, size int, tokens ...[]byte) *Summary {
	t.Helper()
	var w tds.Walker
	h := new(handler)
	Format{Version: tds.V74}.Begin(&w, h)
	for part := range slices.Chunk(slices.Concat(tokens...), size) {
		if err := w.Walk(part); err != nil {
			t.Fatal(err)
		}
	}
	return &h.Summary
}

func message(number int32, class byte, text string) []byte {
	return (&tds.ServerError{Number: number, Class: class, Text: text}).Append(nil, tds.V74)
}

// Transaction changes are detected however a response is split into packets.
func TestTransaction(t *testing.T) {
	begin := func(d uint64) []byte {
		return tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: tds.TransactionBytes(d)}.Append(nil)
	}
	end := func(typ tds.EnvType, d uint64) []byte {
		return tds.EnvChange{Type: typ, OldBytes: tds.TransactionBytes(d)}.Append(nil)
	}
	commit, rollback := tds.EnvCommitTransaction, tds.EnvRollbackTransaction
	lookalike := message(0, 0, tds.DecodeUTF16(append(end(commit, 7), 0, 0)[:14]))
	for name, c := range map[string]struct {
		tokens [][]byte
		want   Transaction
	}{
		"nothing":            {nil, Transaction{}},
		"a begin":            {[][]byte{begin(8)}, Transaction{Changed: true, Began: true, Descriptor: 8}},
		"a commit":           {[][]byte{end(commit, 7)}, Transaction{Changed: true}},
		"a rollback":         {[][]byte{end(rollback, 7)}, Transaction{Changed: true, RolledBack: true}},
		"an end and a begin": {[][]byte{end(commit, 7), begin(8)}, Transaction{Changed: true, Began: true, Descriptor: 8}},
		"a whole one":        {[][]byte{begin(8), end(commit, 8)}, Transaction{Changed: true, Began: true}},
		"two":                {[][]byte{begin(8), end(rollback, 8), begin(9)}, Transaction{Changed: true, Began: true, RolledBack: true, Descriptor: 9}},
	} {
		for size := 1; size < 100; size++ {
			if got := summarize(t, size, lookalike, slices.Concat(c.tokens...), lookalike).Transaction; got != c.want {
				t.Fatalf("%s in parts of %d: %+v", name, size, got)
			}
		}
	}
}

func TestRefusedReset(t *testing.T) {
	ack, killed := tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil), message(596, 21, "killed")
	for name, c := range map[string]struct {
		tokens  [][]byte
		refused bool
	}{
		"changed collation":     {[][]byte{message(4021, 16, ""), message(18456, 14, ""), killed}, true},
		"unknown reason":        {[][]byte{message(55555, 16, ""), killed}, true},
		"killed":                {[][]byte{killed}, false},
		"killed after an error": {[][]byte{ack, message(55555, 16, ""), killed}, false},
		"error alone":           {[][]byte{message(208, 16, "")}, false},
	} {
		if got := summarize(t, 4096, c.tokens...).RefusedReset(tds.V74); got != c.refused {
			t.Errorf("%s: %v", name, got)
		}
	}
}
