package report

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/observation/readiness"
)

// An application of which transaction pooling would refuse a request keeps session pooling. Its route matches its name,
// and so applies in every bucket.

// hasRefusal reports whether transaction pooling would refuse a request of the application.
func hasRefusal(a readiness.App) bool {
	return slices.ContainsFunc(a.Findings, func(f readiness.Finding) bool { return readiness.Refuses(f.Reason) })
}

// routePattern returns the app_name of a route for the application, or "" if no route can select it.
func routePattern(a readiness.App) string {
	return strings.ReplaceAll(strings.TrimRight(a.Name, " "), "*", "?") // a star would match other applications
}

// countRefusedApps adds a connection for each client of such applications to the forecast.
func (r *Report) countRefusedApps() {
	observed := r.bucketsWhere(func(b *Bucket) bool { return !b.Measures() })
	refused := map[string]string{} // by the lower case, because routes ignore case
	for _, b := range observed {
		for _, a := range b.Apps {
			if pattern := routePattern(a); pattern != "" && hasRefusal(a) {
				refused[strings.ToLower(pattern)] = pattern
			}
		}
	}
	for _, b := range observed {
		clients := 0
		for _, a := range b.Apps {
			switch pattern := refused[strings.ToLower(routePattern(a))]; {
			case pattern != "":
				b.SessionApps = append(b.SessionApps, pattern)
				clients += a.PeakConnections
			case hasRefusal(a):
				b.refusesUnnamed = true
				clients += b.PeakConnections
			}
		}
		b.addSessionClients(clients)
	}
}

// addSessionClients raises each estimate by n connections, up to one for each client.
func (b *Bucket) addSessionClients(n int) {
	raise := func(figure *int) { *figure = max(*figure, min(*figure+n, b.PeakConnections)) }
	for _, figure := range []*int{&b.Needed, &b.NeededAtMost, &b.NeededP99, &b.IdleHolders} {
		raise(figure)
	}
	if b.Day.isUsable() {
		b.Day.LowestLimit += n
	}
}

// sessionApps returns the patterns of the applications that keep session pooling in these buckets.
func sessionApps(buckets []*Bucket) (patterns []string) {
	for _, b := range buckets {
		patterns = append(patterns, b.SessionApps...)
	}
	slices.Sort(patterns)
	return slices.Compact(patterns)
}

// describeExceptions returns the part of the verdict on refused applications, or "".
func describeExceptions(buckets []*Bucket) (text string) {
	if n := len(sessionApps(buckets)); n > 0 {
		text = ", with a route that keeps session pooling for " + plural.Count(n, "application")
	}
	if slices.ContainsFunc(buckets, (*Bucket).lacksMARSMemory) {
		text += ", once proxy.mars_memory is raised"
	}
	return text
}

func (b *Bucket) lacksMARSMemory() bool { return b.hasFinding(readiness.ReasonUnreadResults) }

// sessionRoutes returns the routes that must precede transaction pooling, as lines of YAML.
func (r *Report) sessionRoutes() string {
	ready := r.bucketsWhere(hasStatus(Ready))
	options := "pooling: session"
	if slices.ContainsFunc(ready, (*Bucket).ignoresErrorsLater) { // only the first matching route applies
		options += ", ignores_errors: true"
	}
	var lines strings.Builder
	for _, pattern := range sessionApps(ready) {
		fmt.Fprintf(&lines, "  - {app_name: %s, %s}\n", strconv.QuoteToASCII(pattern), options)
	}
	return lines.String()
}

func (b *Bucket) ignoresErrorsLater() bool {
	return b.IgnoresErrors || b.Programs.Transactions.UnprotectedCommits > 0
}

// addRefusalNotes says which applications would be refused, and why.
func (b *Bucket) addRefusalNotes() {
	for _, kind := range []struct{ reason, text string }{
		{readiness.ReasonSessionList, "count or list users in system views: %s. In transaction pooling, those requests get error 50046 if the login has VIEW SERVER STATE."},
		{readiness.ReasonSPIDAlias, "would take their alias for @@SPID for a server session: %s. In transaction pooling, those requests get error 50047."},
		{readiness.ReasonValueLost, "read an identity value or @@ERROR that Sluice cannot restore: %s. In transaction pooling, those requests can get error 50035."},
	} {
		apps := b.formatAppsWith(kind.reason)
		b.addNoteIf(apps != "", "These applications "+kind.text+" They need a route with pooling: session, and a connection for each client.", apps)
	}
	b.addNoteIf(b.refusesUnnamed, "Some of them have no listed name, so the report counts the whole bucket as session-pooled. "+
		"Give them a route by user or database, restart them, and run sluice report --reset.")
}
