package lint

import (
	"go/ast"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// maxMethods limits the methods of a product type. A limit on the length of files does not do that, because a type's
// methods can be spread over any number of them.
const maxMethods = 60

// largeTypes has the limits of the types that exceed maxMethods. Lower a limit when its type shrinks, and never raise one.
var largeTypes = map[string]int{
	"actors/bucket.governor":                   85,
	"actors/bucket.state":                      226,
	"actors/session.Server":                    78,
	"actors/session/internal/client.Conn":      126,
	"actors/session/internal/sessionpool.Pool": 79,
	"actors/session/txpool.Client":             170,
	"actors/session/txpool.request":            175,
	"actors/session/txpool/clientstate.State":  151,
	"actors/session/txpool/lastvalues.Client":  61,
	"actors/session/txpool/trial.trial":        61,
	"admin/report.Bucket":                      65,
	"analysis/statement.Verdict":               62,
	"analysis/storedcode.Client":               62,
	"analysis/storedcode.catalog":              72,
	"cluster/fleet.Fleet":                      84,
	"cluster/pause.Pauses":                     68,
	"cmd/node/node.Node":                       101,
	"limits.Node":                              97,
}

func TestTypesHaveFewMethods(t *testing.T) {
	counts := map[string]int{}
	for folder, sources := range sourcesByFolder(t) {
		folder = filepath.ToSlash(folder)
		if top, _, _ := strings.Cut(folder, "/"); slices.Contains([]string{"docker", "sandbox", "scripts"}, top) {
			continue
		}
		for _, name := range methodReceivers(sources) {
			counts[folder+"."+name]++
		}
	}
	for name, count := range counts {
		if limit := max(largeTypes[name], maxMethods); count > limit {
			t.Errorf("%s has %d methods, and may have %d; move a job with its state into a type of its own", name, count, limit)
		}
	}
	for name := range largeTypes {
		if counts[name] <= maxMethods {
			t.Errorf("%s has %d methods; remove it from largeTypes", name, counts[name])
		}
	}
}

// methodReceivers returns the name of each method's type, outside tests. A method that several platforms implement
// counts once.
func methodReceivers(sources []*ast.File) (types []string) {
	seen := map[[2]string]bool{}
	for _, f := range sources {
		if strings.HasSuffix(files.Position(f.Pos()).Filename, "_test.go") {
			continue
		}
		for _, d := range f.Decls {
			method, ok := d.(*ast.FuncDecl)
			if !ok || method.Recv == nil {
				continue
			}
			key := [2]string{typeName(method.Recv.List[0].Type), method.Name.Name}
			if !seen[key] {
				seen[key] = true
				types = append(types, key[0])
			}
		}
	}
	return types
}

// typeName returns T for a receiver type such as *T or T[P].
func typeName(receiver ast.Expr) string {
	for n := range ast.Preorder(receiver) {
		if name, ok := n.(*ast.Ident); ok {
			return name.Name
		}
	}
	return ""
}
