package tsql

import (
	"context"
	"errors"
	"slices"
)

// CatalogRead is a system view that a statement reads.
type CatalogRead struct {
	Database string
	View     string // in lower case, such as sys.sql_modules
}

// CatalogHook is called once for each statement that reads system views, before its first
// row. The rows are generated before the call. The hook may block until ctx ends.
// ErrLockTimeout and ErrDenied fail the statement; another error ends the request.
type CatalogHook func(ctx context.Context, reads []CatalogRead) error

// ErrLockTimeout is how a CatalogHook causes error 1222.
var ErrLockTimeout = errors.New("tsql: lock timeout")

// ErrDenied is how a CatalogHook causes error 229.
var ErrDenied = errors.New("tsql: permission denied")

// SetCatalogHook replaces the engine's hook.
func (e *Engine) SetCatalogHook(h CatalogHook) { e.catalogHook.Store(&h) }

func (e *Engine) beforeCatalogRead(ctx context.Context, reads []CatalogRead) error {
	hook := e.catalogHook.Load()
	if len(reads) == 0 || hook == nil || *hook == nil {
		return nil
	}
	err := (*hook)(ctx, reads)
	if errors.Is(err, ErrLockTimeout) {
		return errLockTimeout()
	}
	if errors.Is(err, ErrDenied) {
		return errf(229, "The SELECT permission was denied on a catalog view.")
	}
	return err
}

// CatalogMask returns what a system view hides from a statement: the values of the named columns, or all rows.
// It is not called for the views that are written in T-SQL, but for those that they read.
type CatalogMask func(read CatalogRead) (columns []string, rows bool)

// SetCatalogMask replaces the engine's mask.
func (e *Engine) SetCatalogMask(m CatalogMask) { e.catalogMask.Store(&m) }

// masked returns the view without what the mask hides. A hidden bit is 0, and any other hidden value is NULL.
func (e *Engine) masked(read CatalogRead, v sysRows) sysRows {
	mask := e.catalogMask.Load()
	if mask == nil {
		return v
	}
	columns, hideRows := (*mask)(read)
	all, cols := v.rows, v.cols
	v.rows = func(s *Session) [][]Value {
		if hideRows {
			return nil
		}
		rows := all(s)
		for i, c := range cols {
			if !slices.Contains(columns, c.name) {
				continue
			}
			for _, row := range rows {
				if row[i] = nil; c.t.kind == kBit {
					row[i] = false
				}
			}
		}
		return rows
	}
	return v
}
