package tsql

import (
	"embed"
	"fmt"
	"io/fs"
	"strings"
)

// Built-in objects that can be written in T-SQL are in library/*.sql: procedures, functions and
// views that read the system views of their caller's database.

//go:embed library/*.sql
var libraryFiles embed.FS

// library holds the parsed files, by lower-case name.
type library struct {
	procs map[string]*proc
	views map[string]*view
	funcs map[string]*function
}

func readLibrary() (*library, error) {
	l := &library{procs: map[string]*proc{}, views: map[string]*view{}, funcs: map[string]*function{}}
	files, err := fs.Glob(libraryFiles, "library/*.sql")
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		text, err := libraryFiles.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for _, batch := range strings.Split(string(text), "\nGO\n") {
			if err := l.add(batch); err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
		}
	}
	return l, nil
}

func (l *library) add(batch string) error {
	list, err := parseBatch(batch, true, nil)
	if err != nil {
		return fmt.Errorf("%.40q: %w", batch, err)
	}
	for _, st := range list {
		switch x := st.(type) {
		case *createProcStmt:
			l.procs[strings.ToLower(x.name.name)] = &proc{schema: "sys", name: x.name.name, params: x.params, body: x.body, text: x.text}
		case *createFunctionStmt:
			l.funcs[strings.ToLower(x.name.name)] = &function{schema: "sys", name: x.name.name, params: x.params, returnsClause: x.returns, body: x.body, text: x.text}
		case *createViewStmt:
			l.views[strings.ToLower(x.name.name)] = &view{schema: "sys", name: x.name.name, colNames: x.cols, sel: x.sel, text: x.text}
		}
	}
	return nil
}

// systemProc finds a procedure of the library; nil if it has none of that name.
func (e *Engine) systemProc(name string) (*proc, error) {
	l, err := e.library()
	if err != nil {
		return nil, err
	}
	return l.procs[strings.ToLower(name)], nil
}
