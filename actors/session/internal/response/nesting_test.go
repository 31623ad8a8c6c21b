package response

import (
	"strconv"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// feed passes tokens to n. A word is a statement's DONE; the prefix "." makes it a DONEINPROC, and "!" a failure.
// A number is an error, and 266=2 reports a current count of 2.
func feed(t *testing.T, n *Nesting, tokens string) {
	commands := map[string]uint16{
		"begin": tds.CurCmdBegin, "commit": tds.CurCmdCommit, "rollback": tds.CurCmdAbort,
		"insert": tds.CurCmdInsert, "select": tds.CurCmdSelect, "exec": tds.CurCmdExecute,
	}
	words := strings.Fields(tokens)
	for i, word := range words {
		digits, count, _ := strings.Cut(word, "=")
		if number, err := strconv.Atoi(digits); err == nil {
			n.Error(&tds.ServerError{Number: int32(number), Text: "Vorherige Anzahl = 1, aktuelle Anzahl = " + count + "."})
			continue
		}
		d := tds.Done{Kind: tds.TokenDone, CurCmd: commands[strings.TrimLeft(word, ".!")]}
		if d.CurCmd == 0 {
			t.Fatalf("unknown token %q", word)
		}
		if word[0] == '.' {
			d.Kind = tds.TokenDoneInProc
		}
		if word[0] == '!' {
			d.Status |= tds.DoneError
		}
		if i < len(words)-1 {
			d.Status |= tds.DoneMore
		}
		n.Done(d)
	}
}

func TestNesting(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		before       int
		hints        Hints
		tokens       string
		depth, begun int
		another      bool // another transaction has begun
	}{
		{0, 0, "insert", 0, 0, false},
		{0, 0, "begin begin commit", 1, 1, true},
		{0, 0, "!begin", 0, 0, false},
		{1, 0, "begin insert commit", 1, 0, false},
		{1, 0, "commit", 0, 0, false},
		{1, 0, "commit begin", 1, 1, true},
		{2, 0, "commit begin", 2, 1, false},
		{2, 0, "rollback begin", 1, 1, true},
		{2, PartialRollback, "rollback insert", 2, 0, false},
		{2, 0, "6401 !rollback", 2, 0, false},

		{0, Implicit, "select", 0, 0, false},
		{0, Implicit, "insert", 1, 0, true},
		{0, Implicit, "2627 !insert", 1, 0, true},
		{0, Implicit, "begin", 2, 1, true},
		{1, Implicit, "commit insert", 1, 0, true},
		{2, Implicit, "commit insert", 1, 0, false},
		{0, Implicit, "exec", 0, 0, false},
		{0, Implicit | CallsWrite, "exec", 1, 0, true},
		{0, CallsWrite, "exec", 0, 0, false},

		{1, EndsIfOpen, "select", 0, 0, false},
		{1, EndsIfOpen, "begin", 1, 1, true},
		{2, EndsIfOpen, "commit begin", 2, 1, false},

		{1, 0, ".begin .commit exec", 1, 0, false},
		{1, 0, ".commit .begin exec", 1, 1, true},
		{1, 0, ".begin .rollback exec", 1, 0, false},
		{0, 0, ".begin .rollback exec", 0, 0, true},
		{1, 0, ".rollback 266=0 !exec", 0, 0, false},
		{0, 0, "266=1 !exec", 1, 0, true},
		{1, 0, "266=2 !exec commit", 1, 0, false},
		{1, 0, ".begin 266=2 !exec", 2, 1, false},
		{2, 0, "266=1 !exec commit begin", 1, 1, true},
		{1, 0, "266=0 !exec begin", 1, 1, true},
		{1, 0, "266=99999999999 !exec begin", 65535, 1, false},

		{2, 0, "8134 !select", 2, 0, false},
		{2, 0, "1205 !insert", 0, 0, false},
		{1, 0, "3902 !commit", 0, 0, false},
	} {
		var n Nesting
		feed(t, &n, strings.Repeat("begin ", c.before))
		id := n.ID()
		n.Begin(c.hints)
		feed(t, &n, c.tokens)
		if n.Depth() != c.depth || n.Begun() != c.begun || (n.ID() != id) != c.another {
			t.Errorf("%+v: depth %d, begun %d, another %v", c, n.Depth(), n.Begun(), n.ID() != id)
		}
	}
}
