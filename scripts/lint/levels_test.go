package lint

import (
	"go/ast"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The Makefile selects tests by package and by name. These checks compare what it would run with
// the tests in the sources, so that a new package, module or name cannot be left out.

func TestEveryTestRunsAtItsFullLength(t *testing.T) {
	commands := goTests(t, "release-check", "lint-quick")
	for _, test := range allTests(t) {
		if !slices.ContainsFunc(commands, func(c goTest) bool { return c.runsWhole(test) }) {
			t.Errorf("no stage of make release-check runs all of %s in %s", test.name, test.dir)
		}
	}
}

func TestEveryShortTestRunsInCI(t *testing.T) {
	stages := []string{"test", "test-rest", "lint-quick"}
	script, err := os.ReadFile(".ci/run")
	if err != nil {
		t.Fatal(err)
	}
	for _, stage := range stages {
		if !regexp.MustCompile(`(?m)^[^#]*(make|summarized) ` + stage + `( |$)`).Match(script) {
			t.Errorf(".ci/run does not run make %s", stage)
		}
	}
	commands := goTests(t, stages...)
	separate := regexp.MustCompile(`^Test(Program|Drivers)`)
	for _, test := range allTests(t) {
		if separate.MatchString(test.name) || inNestedModule(test.dir) {
			continue
		}
		if !slices.ContainsFunc(commands, func(c goTest) bool { return c.selects(test) }) {
			t.Errorf(".ci/run does not run %s in %s", test.name, test.dir)
		}
	}
}

// A test that is renamed must not drop out of the stage that names it.
func TestMainProgramsExist(t *testing.T) {
	makefile, err := os.ReadFile("Makefile")
	if err != nil {
		t.Fatal(err)
	}
	tests := allTests(t)
	names := regexp.MustCompile(`(?m)^MAIN_PROGRAMS := (.*)`).FindSubmatch(makefile)[1]
	for name := range strings.SplitSeq(string(names), "|") {
		if !slices.ContainsFunc(tests, func(s sourceTest) bool { return s.name == "TestProgram"+name }) {
			t.Errorf("make program-main names TestProgram%s, which does not exist", name)
		}
	}
}

// `make test-privileged` finds a test by a call in its own body, and not in a helper.
func TestCapabilitiesAreRequiredByTests(t *testing.T) {
	for _, sources := range sourcesByFolder(t) {
		for _, f := range sources {
			for _, d := range f.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok && !isTest(fn) && mentions(fn, "testcap") {
					t.Errorf("%s: call package testcap in the test itself", files.Position(fn.Pos()))
				}
			}
		}
	}
}

// sourceTest is a top-level test, example or fuzz target.
type sourceTest struct {
	dir, name string
	// needsPlainBuild means that the race detector omits the test, or a part of it.
	needsPlainBuild bool
}

func allTests(t *testing.T) (tests []sourceTest) {
	for _, sources := range sourcesByFolder(t) {
		for _, f := range sources {
			file := files.Position(f.Pos()).Filename
			if !strings.HasSuffix(file, "_test.go") {
				continue
			}
			for _, d := range f.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok && isTest(fn) {
					tests = append(tests, sourceTest{path.Dir(file), fn.Name.Name, excludesRace(f) || mentions(fn, "raceEnabled")})
				}
			}
		}
	}
	if len(tests) == 0 {
		t.Fatal("no tests were found")
	}
	return tests
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)([^a-z]|$)`)

func isTest(fn *ast.FuncDecl) bool {
	return fn.Recv == nil && fn.Name.Name != "TestMain" && testName.MatchString(fn.Name.Name)
}

func excludesRace(f *ast.File) bool {
	return len(f.Comments) > 0 && regexp.MustCompile(`^//go:build .*!race`).MatchString(f.Comments[0].List[0].Text)
}

func mentions(fn *ast.FuncDecl, name string) (found bool) {
	ast.Inspect(fn, func(n ast.Node) bool {
		if id, ok := n.(*ast.Ident); ok && id.Name == name {
			found = true
		}
		return !found
	})
	return found
}

func inNestedModule(dir string) bool {
	for ; dir != "."; dir = path.Dir(dir) {
		if _, err := os.Stat(path.Join(dir, "go.mod")); err == nil {
			return true
		}
	}
	return false
}

// goTest is one `go test` of the Makefile.
type goTest struct {
	dirs        []string
	run, skip   *regexp.Regexp // of top-level names; nil if absent
	short, race bool
}

func (c goTest) selects(test sourceTest) bool {
	return slices.Contains(c.dirs, test.dir) && (c.run == nil || c.run.MatchString(test.name)) && (c.skip == nil || !c.skip.MatchString(test.name))
}

func (c goTest) runsWhole(test sourceTest) bool {
	return c.selects(test) && !c.short && !(c.race && test.needsPlainBuild)
}

// goTests returns the test commands that make would run for the targets.
func goTests(t *testing.T, targets ...string) (commands []goTest) {
	t.Helper()
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("make is not installed")
	}
	dryRun := exec.Command("make", append([]string{"--dry-run", "--always-make", "GO=go", "TESTFLAGS="}, targets...)...)
	dryRun.Env = append(dryRun.Environ(), "MAKEFLAGS=")
	out, err := dryRun.Output()
	if err != nil {
		t.Fatalf("%s: %v", dryRun, err)
	}
	line := regexp.MustCompile(`(?m)^(?:cd (\S+) && )?(?:\w+=\S+ )*go test (.*)`)
	for _, m := range line.FindAllStringSubmatch(strings.ReplaceAll(string(out), "\\\n", " "), -1) {
		words, err := exec.Command("sh", "-c", `printf '%s\n' `+m[2]).Output()
		if err != nil {
			t.Fatalf("%s: %v", m[2], err)
		}
		commands = append(commands, parseGoTest(m[1], strings.Split(string(words), "\n")))
	}
	return commands
}

func parseGoTest(dir string, args []string) (c goTest) {
	const module = "sluice.internal/sluice.git"
	for i, arg := range args {
		switch {
		case arg == "-C":
			dir = args[i+1]
		case arg == "-short":
			c.short = true
		case arg == "-race":
			c.race = true
		case arg == "-run" && strings.Contains(args[i+1], "/"):
			return goTest{} // it runs only some subtests
		case arg == "-run":
			c.run = regexp.MustCompile(args[i+1])
		case arg == "-skip":
			topLevel, _, _ := strings.Cut(args[i+1], "/")
			c.skip = regexp.MustCompile(topLevel)
		case strings.HasPrefix(arg, "."), strings.HasPrefix(arg, module):
			c.dirs = append(c.dirs, path.Join(dir, strings.Replace(arg, module, ".", 1)))
		}
	}
	return c
}
