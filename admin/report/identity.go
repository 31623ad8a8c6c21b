package report

import (
	"cmp"
	"fmt"
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/observation/readiness"
)

// MaxCallers limits the Callers of a bucket.
const MaxCallers = 5

// Caller is a procedure or other stored code that calls a function such as HOST_NAME(). Any transaction in its
// database might run that code, so every transaction there needs a connection that logged in with the client's value.
type Caller struct {
	Function string `json:"function"`
	Database string `json:"database"`
	Module   string `json:"module,omitempty"` // empty if the name is unknown
}

func (c Caller) readsHostName() bool { return c.Function == "HOST_NAME()" }

func (b *Bucket) mergeCallers(callers []Caller) {
	for _, c := range callers {
		if len(b.Callers) < MaxCallers && !slices.Contains(b.Callers, c) {
			b.Callers = append(b.Callers, c)
		}
	}
}

// addIdentityNotes names the applications and modules that depend on a server session's @@SPID, login time or login
// properties.
func (b *Bucket) addIdentityNotes() {
	locking, fetching := b.formatAppsWith(statement.SPID.String()), b.formatAppsWith(readiness.ReasonSPIDReturned)
	b.addNoteIf(locking != "", "These applications are pinned because they use their @@SPID or login time: %s. "+
		"Programs with lock tables keyed by @@SPID or the login time cannot share connections. Allow one server connection for each of their connections.", locking)
	b.addNoteIf(fetching != "", "These applications fetch @@SPID: %s. Each client gets a constant number that the server does not know. "+
		"A program that also uses @@SPID on the server, or looks its number up in sysprocesses, cannot share connections: set pins.raise: [spid] for it, and observe again.", fetching)
	b.addUnreadableNote()
	b.addRefusalNotes()
	for _, c := range b.Callers {
		b.Notes = append(b.Notes, fmt.Sprintf("In database %s, %s calls %s. Transactions that write there share connections only among clients with the same value, even if they never run that code.",
			c.Database, cmp.Or(c.Module, "a module"), c.Function))
	}
}

// formatAppsWith lists the applications that have a finding with the given reason.
func (b *Bucket) formatAppsWith(reason string) string {
	var names []string
	for _, a := range b.Apps {
		if slices.ContainsFunc(a.Findings, func(f readiness.Finding) bool { return f.Reason == reason }) {
			names = append(names, appName(a))
		}
	}
	return plural.List(names, listedApps)
}
