package session

import (
	"context"
	"slices"
	"testing"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/tds"
)

// mistypedConsole returns a row that does not fit its column.
type mistypedConsole struct{}

func (mistypedConsole) Serves(*tds.Login7) bool                       { return true }
func (c mistypedConsole) Open(*tds.Login7, actor.ID, string) Operator { return c }

func (mistypedConsole) Reset() {}

func (mistypedConsole) Run(context.Context, string) ConsoleAnswer {
	return ConsoleAnswer{Results: []ConsoleResult{{Columns: []tds.ResultColumn{{Name: "n", Kind: tds.ResultInt}}, Rows: [][]any{{"text"}}}}}
}

func TestConsoleAnnouncesTheErrorAfterAResult(t *testing.T) {
	t.Parallel()
	n := startNode(t, newServer(t).Addr(), transactionPooled(1))
	routing := *n.srv.Routing.Load()
	routing.Console = mistypedConsole{}
	n.srv.Routing.Store(&routing)
	r, _ := n.connect(credentials()).Query("SHOW")
	var more []bool
	for _, token := range r.Tokens {
		if token.Kind == tds.TokenDone {
			more = append(more, token.Body[0]&byte(tds.DoneMore) != 0)
		}
	}
	if len(errorNumbers(r)) != 1 || !slices.Equal(more, []bool{true, false}) {
		t.Errorf("errors %v, DONE_MORE %v", errorNumbers(r), more)
	}
}
