package statement

import (
	"slices"
	"strings"
)

// procedure classifies a system procedure by its effect on the session.
type procedure uint8

const (
	procUser     procedure = iota // a user procedure, whose code is not in the request
	procHarmless                  // changes no session state
	procCatalog                   // changes the catalog, which may fire DDL triggers
	procText                      // runs its first text parameter in its own scope
	procPrepare                   // creates a prepared statement handle, and may also run the statement
	procHandle                    // takes a prepared statement handle
	procSetAppRole
	procUnsetAppRole
	procSessionContext
	procGetAppLock
	procReleaseAppLock
	procXMLPrepare
	procXMLRemove
	procCursorOpen
	procMetadataCursor // opens a cursor over the result of a catalog procedure
	procCursorClose
	procCursorUse
	procCursorUnprepare
	procReset
	procBind
	procConfigure
	procRename
	procCursorWrite
	procMsdb // harmless if it resolves to the procedure in msdb
)

// procedureNamed classifies a procedure by the last part of its name.
func procedureNamed(name string) procedure {
	if len(name) < 4 || len(name) > maxProcedureName || !strings.EqualFold(name[:3], "sp_") && !strings.EqualFold(name[:3], "xp_") {
		return procUser
	}
	return systemProcedures[strings.ToLower(name)].effect
}

// maxProcedureName exceeds the length of every known system procedure name.
const maxProcedureName = 40

// isSystem reports whether a name may be that of a known system procedure.
func (t *token) isSystem() bool {
	b := t.text
	return len(b) >= 8 && len(b) <= 2*maxProcedureName && (equalsWord(b[:6], "SP_") || equalsWord(b[:6], "XP_"))
}

// argument is an argument of a procedure call.
type argument struct {
	name  string // includes the @; "" if positional
	value token  // a literal, a variable, or tokEnd
	minus bool
	// omitted means that the argument is a placeholder, and the parameter gets its
	// default value.
	omitted bool
	// length is the maximum length of a string or binary value that is not a literal of the text; 0 if it is unknown.
	length int
}

// parameters returns the procedure's documented parameter names in positional order, or
// nil if the analysis looks up none of its arguments by name.
func (p procedure) parameters() []string { return parameterNames[p] }

var parameterNames = [procMsdb + 1][]string{
	procSessionContext:  {"@key", "@value", "@read_only"},
	procGetAppLock:      {"@Resource", "@LockMode", "@LockOwner", "@LockTimeout", "@DbPrincipal"},
	procReleaseAppLock:  {"@Resource", "@LockOwner", "@DbPrincipal"},
	procRename:          {"@objname", "@newname", "@objtype"},
	procCursorClose:     {"@cursor"},
	procCursorUnprepare: {"@handle"},
	procCursorWrite:     {"@cursor", "@optype"},
}

// nameByPosition corrects misspelled argument names in place. Extended procedures bind arguments by
// position, so @readonly works as well as @read_only. An argument with an undocumented name gets the
// name at its position in the given list. nameByPosition returns false if another argument already has
// that name.
func nameByPosition(args []argument, names []string) bool {
	for i := range args[:min(len(args), len(names))] {
		a := &args[i]
		if a.name == "" || slices.ContainsFunc(names, func(n string) bool { return equalFold(n, a.name) }) {
			continue
		}
		if slices.ContainsFunc(args, func(o argument) bool { return equalFold(o.name, names[i]) }) {
			return false
		}
		a.name = names[i]
	}
	return true
}

// findArgument returns an argument by name or else by position, or nil if it was
// omitted.
func findArgument(args []argument, name string, place int) *argument {
	if a := findAny(args, name, place); a != nil && !a.omitted {
		return a
	}
	return nil
}

func findAny(args []argument, name string, place int) *argument {
	named := false
	for i := range args {
		if args[i].name != "" {
			named = true
			if equalFold(args[i].name, name) {
				return &args[i]
			}
		}
	}
	if place < len(args) && args[place].name == "" && !(named && anyNamed(args[:place])) {
		return &args[place]
	}
	return nil
}

func anyNamed(args []argument) bool {
	for i := range args {
		if args[i].name != "" {
			return true
		}
	}
	return false
}

// text returns an argument's value as a string.
func (a *argument) text() (string, bool) {
	if a == nil || a.value.incomplete {
		return "", false
	}
	switch a.value.kind {
	case tokString, tokDouble, tokWord, tokBracket: // EXEC treats bare words as strings
		if a.value.kw != noKeyword {
			return "", false
		}
		return a.value.value(), true
	}
	return "", false
}
