package lint

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// In a synctest bubble, a timer that is already due fires on the thread that reads it, with race detector state that
// the whole bubble shares. Two such timers at once can crash the test process (https://go.dev/issue/78156).
func TestNoTimerBeginsExpired(t *testing.T) {
	constructors := []string{"time.After", "time.AfterFunc", "time.NewTimer"}
	for _, sources := range sourcesByFolder(t) {
		for _, f := range sources {
			if strings.HasSuffix(files.Position(f.Pos()).Filename, "_test.go") {
				continue
			}
			for n := range ast.Preorder(f) {
				call, ok := n.(*ast.CallExpr)
				if ok && slices.Contains(constructors, types.ExprString(call.Fun)) && types.ExprString(call.Args[0]) == "0" {
					t.Errorf("%s: do the first step without a timer", files.Position(call.Pos()))
				}
			}
		}
	}
}
