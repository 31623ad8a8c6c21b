package lint

import (
	"go/ast"
	"go/token"
	"regexp"
	"testing"
)

// A user who has never run an earlier version cannot act on a message that names one. The upgrade notes say what
// each version lacks.
func TestMessagesNameNoRelease(t *testing.T) {
	release := regexp.MustCompile(`[ "]0\.[1-9]\d*\.\d+\b|first release`)
	notTheProduct := regexp.MustCompile(`^(scripts|docker|sandbox)/|/testing/|_test\.go$`)
	for _, sources := range sourcesByFolder(t) {
		for _, f := range sources {
			if notTheProduct.MatchString(files.Position(f.Pos()).Filename) {
				continue
			}
			for n := range ast.Preorder(f) {
				if text, ok := n.(*ast.BasicLit); ok && text.Kind == token.STRING && release.MatchString(text.Value) {
					t.Errorf("%s: a message names the release %s", files.Position(text.Pos()), release.FindString(text.Value))
				}
			}
		}
	}
}
