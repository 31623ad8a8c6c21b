package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"unicode"
	"unicode/utf8"
)

// A doc comment that begins with another declaration's name is left over from a rename or a move.
// English sentences begin with a capital letter, so a lower-case first word must be a name.
func TestCommentsNameWhatTheyAreAbout(t *testing.T) {
	for _, sources := range sourcesByFolder(t) {
		known := map[string]bool{}
		for _, f := range sources {
			for _, d := range documented(f) {
				for _, name := range d.names {
					known[name] = true
				}
			}
		}
		for _, f := range sources {
			for _, d := range documented(f) {
				if name := d.misnamed(known); name != "" {
					t.Errorf("%s: the comment on %s is about %s", files.Position(d.doc.Pos()), strings.Join(d.names, ", "), name)
				}
			}
		}
	}
}

// declaration is a declaration's names and doc comment.
type declaration struct {
	doc   *ast.CommentGroup
	names []string
}

// documented lists the declarations of a file, with fields and methods.
func documented(f *ast.File) (all []declaration) {
	add := func(doc *ast.CommentGroup, names ...*ast.Ident) {
		d := declaration{doc: doc}
		for _, n := range names {
			d.names = append(d.names, n.Name)
		}
		all = append(all, d)
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if !strings.HasPrefix(n.Name.Name, "Test") { // test comments describe the tested behavior
				add(n.Doc, n.Name)
			}
		case *ast.Field:
			if len(n.Names) > 0 {
				add(n.Doc, n.Names...)
			}
		case *ast.GenDecl:
			if len(n.Specs) == 1 && !n.Lparen.IsValid() {
				switch s := n.Specs[0].(type) {
				case *ast.TypeSpec:
					add(n.Doc, s.Name)
				case *ast.ValueSpec:
					add(n.Doc, s.Names...)
				}
			}
		case *ast.TypeSpec:
			add(n.Doc, n.Name)
		case *ast.ValueSpec:
			add(n.Doc, n.Names...)
		case *ast.BlockStmt:
			return false
		}
		return true
	})
	return all
}

// misnamed returns the first word of d's comment if that word is an identifier that d does not
// declare, and "" otherwise. A word counts as an identifier if it starts with a lower-case letter,
// or if known[word] is true.
func (d declaration) misnamed(known map[string]bool) string {
	if d.doc == nil || len(d.names) == 0 {
		return ""
	}
	text := d.doc.Text()
	end := strings.IndexFunc(text, func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	if end <= 0 {
		return ""
	}
	word := text[:end]
	if slices.Contains(d.names, word) {
		return ""
	}
	first, _ := utf8.DecodeRuneInString(word)
	if unicode.IsLower(first) || known[word] {
		return word
	}
	return ""
}

// mixedCase matches words that must be identifiers. It excludes words that begin with a single
// lower-case letter, such as jTDS and the MS-TDS name fODBC.
var mixedCase = regexp.MustCompile(`(^|[^\w./@$#])([a-z]{2,}[A-Z]\w*)`)

// An identifier that a comment mentions must exist in the same directory.
func TestCommentsNameNothingThatIsGone(t *testing.T) {
	for _, sources := range sourcesByFolder(t) {
		known := map[string]bool{}
		for _, f := range sources {
			text, from := readSource(t, f), token.Pos(0)
			for _, c := range f.Comments {
				addNames(known, text[from:c.Pos()-f.FileStart])
				from = c.End() - f.FileStart
			}
			addNames(known, text[from:])
		}
		for _, f := range sources {
			for _, group := range f.Comments {
				for _, c := range group.List {
					for _, m := range mixedCase.FindAllStringSubmatch(c.Text, -1) {
						if !known[m[2]] {
							t.Errorf("%s: there is no %s here", files.Position(c.Pos()), m[2])
						}
					}
				}
			}
		}
	}
}

func addNames(known map[string]bool, code string) {
	for name := range strings.FieldsFuncSeq(code, func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		known[name] = true
	}
}

func readSource(t *testing.T, f *ast.File) string {
	t.Helper()
	b, err := os.ReadFile(files.Position(f.Pos()).Filename)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// Go does not specify whether a variable is read before or after a call in the same statement:
// "return a, f(&a)" may return the old value of a.
func TestReturnsDoNotDependOnOrder(t *testing.T) {
	for _, sources := range sourcesByFolder(t) {
		for _, f := range sources {
			ast.Inspect(f, func(n ast.Node) bool {
				if r, ok := n.(*ast.ReturnStmt); ok {
					for _, name := range aliasedResults(r.Results) {
						t.Errorf("%s: %s is returned beside a call that may change it", files.Position(r.Pos()), name)
					}
				}
				return true
			})
		}
	}
}

// aliasedResults returns the variables that a return statement both returns and passes
// by address to a call.
func aliasedResults(results []ast.Expr) (names []string) {
	for _, result := range results {
		variable := root(result)
		for _, other := range results {
			ast.Inspect(other, func(n ast.Node) bool {
				if u, ok := n.(*ast.UnaryExpr); ok && u.Op == token.AND && variable != "" && other != result && root(u.X) == variable {
					names = append(names, variable)
				}
				return true
			})
		}
	}
	return names
}

// root returns the variable that an expression such as a.b.c begins with, or "" if there is none.
func root(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return root(e.X)
	}
	return ""
}

// sources are the Go files of this module by folder, parsed once for all tests.
var sources = sync.OnceValues(func() (map[string][]*ast.File, error) {
	all := map[string][]*ast.File{}
	err := walk(".go", func(path string) error {
		f, err := parser.ParseFile(files, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		all[filepath.Dir(path)] = append(all[filepath.Dir(path)], f)
		return err
	})
	return all, err
})

// files is the file set for positions in sources.
var files = token.NewFileSet()

func sourcesByFolder(t *testing.T) map[string][]*ast.File {
	t.Helper()
	all, err := sources()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// The linter forbids time.Sleep in tests. A bare <-time.After is the same thing,
// unless it runs on the fake clock of a synctest bubble.
func TestTestsDoNotSleep(t *testing.T) {
	for _, sources := range sourcesByFolder(t) {
		tests := slices.DeleteFunc(slices.Clone(sources), func(f *ast.File) bool {
			return !strings.HasSuffix(files.Position(f.Pos()).Filename, "_test.go")
		})
		for _, pos := range realSleeps(tests) {
			t.Errorf("%s: sleeps in real time: use testing/synctest, testwait.Until or, if the pause is the test's input, testwait.Pause", files.Position(pos))
		}
	}
}

func TestRealSleepsAreFound(t *testing.T) {
	for code, want := range map[string]int{
		`func TestA() { <-time.After(d) }`:                                                             1,
		`func TestA() { for ; !ok(); <-time.NewTimer(d).C {} }`:                                        1,
		`func TestA() { select { case <-time.After(d): } }`:                                            1,
		`func TestA() { select { case <-done: case <-time.After(d): } }`:                               0,
		`func TestA() { select { case <-done: <-time.After(d); default: } }`:                           1,
		`func TestA() { synctest.Test(t, func() { <-time.After(d) }); <-time.After(d) }`:               1,
		`func run(f func()) { synctest.Test(t, f) }; func TestA() { run(func() { <-time.After(d) }) }`: 0,
		`func advance() { <-time.After(d); synctest.Wait() }`:                                          0,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p; "+code, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(realSleeps([]*ast.File{f})); got != want {
			t.Errorf("%d sleeps, want %d: %s", got, want, code)
		}
	}
}

// realSleeps finds the statements in one package that only wait for a timer, such as
// <-time.After(d). It skips code that is known to run on the fake clock of a synctest bubble:
//   - the arguments passed to synctest.Test, or to a function that calls synctest.Test
//   - helpers that call synctest.Wait, because that call panics outside a bubble
func realSleeps(sources []*ast.File) (found []token.Pos) {
	var funcs []*ast.FuncDecl
	startsBubble := map[string]bool{"synctest.Test": true}
	for _, f := range sources {
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok {
				funcs = append(funcs, fn)
				if calls(fn, "synctest.Test") {
					startsBubble[fn.Name.Name] = true
				}
			}
		}
	}
	for _, fn := range funcs {
		if calls(fn, "synctest.Wait") && !startsBubble[fn.Name.Name] {
			continue
		}
		guards := map[ast.Stmt]bool{} // cases of a select that has other cases
		ast.Inspect(fn, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				return !startsBubble[types.ExprString(n.Fun)]
			case *ast.SelectStmt:
				for _, c := range n.Body.List {
					guards[c.(*ast.CommClause).Comm] = len(n.Body.List) > 1
				}
			case *ast.ExprStmt:
				if u, ok := n.X.(*ast.UnaryExpr); ok && !guards[n] && (calls(u, "time.After") || calls(u, "time.NewTimer")) {
					found = append(found, n.Pos())
				}
			}
			return true
		})
	}
	return found
}

// calls reports whether the syntax tree n contains a call of the named function.
func calls(n ast.Node, name string) bool {
	for n := range ast.Preorder(n) {
		if call, ok := n.(*ast.CallExpr); ok && types.ExprString(call.Fun) == name {
			return true
		}
	}
	return false
}

// A call whose only purpose is its side effect is easy to miss in front of a condition.
func TestConditionsHideNoCalls(t *testing.T) {
	for _, sources := range sourcesByFolder(t) {
		for _, f := range sources {
			for n := range ast.Preorder(f) {
				var first ast.Stmt
				switch n := n.(type) {
				case *ast.IfStmt:
					first = n.Init
				case *ast.SwitchStmt:
					first = n.Init
				}
				if _, bare := first.(*ast.ExprStmt); bare {
					t.Errorf("%s: put this call on its own line", files.Position(first.Pos()))
				}
			}
		}
	}
}
