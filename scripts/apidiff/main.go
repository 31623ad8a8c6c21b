// Command apidiff fails if the exported API of a module has changed incompatibly.
// `make apidiff` runs it.
//
//	apidiff OLD_DIRECTORY NEW_DIRECTORY [ADDITIONS]
//
// With ADDITIONS, it also fails for compatible changes that are not lines of that file.
//
// It uses the library behind golang.org/x/exp/cmd/apidiff. That command cannot be
// used itself: it exits with status 0 whatever it finds, and it reports a type that
// has become an alias of an internal type as changed without comparing the two.
package main

import (
	"errors"
	"fmt"
	"go/types"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) != 3 && len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: apidiff OLD_DIRECTORY NEW_DIRECTORY [ADDITIONS]")
		os.Exit(2)
	}
	changes, added, err := compare(os.Args[1], os.Args[2])
	var unlisted []string
	if err == nil && len(os.Args) == 4 {
		unlisted, err = notListed(added, os.Args[3])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "apidiff:", err)
		os.Exit(2)
	}
	if len(changes) > 0 {
		fmt.Printf("Incompatible changes to the exported API:\n- %s\n", strings.Join(changes, "\n- "))
		os.Exit(1)
	}
	if len(unlisted) > 0 {
		fmt.Printf("Exported names can never be removed. Make these internal, or list them in %s:\n%s\n", os.Args[3], strings.Join(unlisted, "\n"))
		os.Exit(1)
	}
	fmt.Println("No incompatible changes to the exported API.")
}

// notListed returns the changes that are not lines of a file.
func notListed(changes []string, file string) ([]string, error) {
	text, err := os.ReadFile(file)
	listed := strings.Split(string(text), "\n")
	return slices.DeleteFunc(slices.Sorted(slices.Values(changes)), func(c string) bool { return slices.Contains(listed, c) }), err
}

// compare returns the differences between the modules in two directories.
func compare(oldDir, newDir string) (incompatible, compatible []string, err error) {
	before, err := load(oldDir)
	if err != nil {
		return nil, nil, fmt.Errorf("loading %s: %w", oldDir, err)
	}
	after, err := load(newDir)
	if err != nil {
		return nil, nil, fmt.Errorf("loading %s: %w", newDir, err)
	}
	if before.Path != after.Path { // the library would miss this change, because it compares relative paths
		return []string{fmt.Sprintf("module path: changed from %s to %s", before.Path, after.Path)}, nil, nil
	}
	for _, m := range []*apidiff.Module{before, after} {
		adoptAliasedTypes(m, before)
		ignoreInternalPaths(m)
	}
	for _, c := range apidiff.ModuleChanges(before, after).Changes {
		if c.Compatible {
			compatible = append(compatible, c.Message)
		} else {
			incompatible = append(incompatible, c.Message)
		}
	}
	return incompatible, compatible, nil
}

// ignoreInternalPaths rewrites the package path of the internal types that m imports to "internal/"
// plus the package's name. Moving an internal package then does not count as a change. Such a move
// breaks nothing, because other modules cannot import the package.
func ignoreInternalPaths(m *apidiff.Module) {
	for _, p := range m.Packages {
		for _, imported := range p.Imports() {
			if !isInternal(imported) || !strings.HasPrefix(imported.Path(), m.Path) {
				continue
			}
			anywhere := types.NewPackage("internal/"+imported.Name(), imported.Name())
			for _, name := range imported.Scope().Names() {
				if t, ok := imported.Scope().Lookup(name).(*types.TypeName); ok && t.Pkg() == imported {
					*t = *types.NewTypeName(t.Pos(), anywhere, name, t.Type())
				}
			}
		}
	}
}

// load returns the packages of a module that other modules can import. It lists them first,
// because loading a package's types compiles it.
func load(dir string) (*apidiff.Module, error) {
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName}, "./...")
	if err != nil {
		return nil, err
	}
	var public []string
	for _, p := range all {
		if p.Name != "main" && !isInternal(types.NewPackage(p.PkgPath, p.Name)) {
			public = append(public, p.PkgPath)
		}
	}
	if len(public) == 0 {
		return nil, errors.New("no importable packages")
	}
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedTypes | packages.NeedModule}, public...)
	if err != nil {
		return nil, err
	}
	var m apidiff.Module
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			return nil, p.Errors[0]
		}
		m.Path, m.Packages = p.Module.Path, append(m.Packages, p.Types)
	}
	return &m, nil
}

func isInternal(p *types.Package) bool {
	return p != nil && slices.Contains(strings.Split(p.Path(), "/"), "internal")
}

// adoptAliasedTypes handles exported types that have moved to an internal package. Given "type T =
// internal.U", it renames U to T in m's type information, since importers cannot tell them apart.
// The apidiff library then compares the type's fields and methods with those of the old T. Aliases
// whose names are not in the baseline are left alone.
func adoptAliasedTypes(m, baseline *apidiff.Module) {
	scopes := map[string]*types.Scope{}
	for _, p := range baseline.Packages {
		scopes[p.Path()] = p.Scope()
	}
	for _, p := range m.Packages {
		old := scopes[p.Path()]
		if old == nil {
			continue
		}
		for _, name := range old.Names() {
			alias, ok := p.Scope().Lookup(name).(*types.TypeName)
			if !ok || !alias.Exported() || !alias.IsAlias() {
				continue
			}
			if target, ok := types.Unalias(alias.Type()).(*types.Named); ok && isInternal(target.Obj().Pkg()) {
				// All packages of one load share this object, so they all see the new name.
				*target.Obj() = *types.NewTypeName(alias.Pos(), p, name, target.Obj().Type())
			}
		}
	}
}
