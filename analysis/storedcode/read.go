package storedcode

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// Limits on one read of a call graph. Code whose call graph exceeds them pins
// its callers.
const (
	maxModules = 8192                     // number of definitions
	maxNames   = 2 * maxModules           // a name may have no definition, or resolve to another name
	maxBytes   = 16 << 20                 // total size of the definitions, as UTF-8
	maxQueries = maxModules/maxBatch + 64 // also enough for batches that are not full
	maxBatch   = 32                       // names in one query
	// maxGraphReads is how many call graphs one call of source.read may read. It first reads up to
	// maxBatch names as one graph. If that graph exceeds one of these limits, it reads
	// a separate graph for each name.
	maxGraphReads = 16
)

// The summaries of code that changes nothing, and of a procedure that does not exist.
var noEffectSummary, missingSummary = statement.Nothing(), statement.Missing()

// node is one name in the call graph: a procedure, or a table whose writes may run code. It holds
// the progress and the result of reading that name.
type node struct {
	lookup
	result
	cached        bool // the summary (module) came from the catalog's cache
	fetched       bool
	failed        bool // a query for the node has failed, or a prefetch did not find it
	needsOwnQuery bool // fetch this node in a separate query, not in a batch
	optional      bool // only prefetched; dropped if the first query does not find it
	exists        bool // a query has found a definition for this node

	leafSummary        *statement.Module // summary of the node's definitions that call no other code; nil if none
	callingDefinitions []definition      // definitions to analyze again once their callees are summarized
	aliases            []*node           // the nodes that this name resolves to
	edges              []*node           // all nodes that this one depends on
	visit
}

// graphRead is one read of a call graph: it fetches all code that is reachable
// from some lookups, and summarizes it.
type graphRead struct {
	source            source
	nodes             map[lookup]*node
	pending           []*node
	derivedFootprints []*node // the footprints of code that was fetched for its summary
	databases         map[string]*database
	fullyVisible      map[string]bool // by database: the login sees every object
	unreadableReason  string          // why the first unreadable module cannot be read

	names, modules, bytes, queries int
}

// read fetches and summarizes the code of the needed lookups, and caches the summaries. Optional
// lookups are prefetched only if the first query has room for them. If a module is unreadable,
// the first result gives its name and the reason.
func (s source) read(needed, optional []lookup) (hidden string, err error) {
	size := maxBatch
	for range maxGraphReads {
		if len(needed)+len(optional) == 0 {
			break
		}
		roots := needed[:min(size, len(needed))]
		g := &graphRead{source: s, nodes: map[lookup]*node{}, databases: map[string]*database{}, fullyVisible: map[string]bool{}}
		g.source.ask = func(query Query) ([]string, error) {
			g.queries++
			return s.ask(query)
		}
		optional = optional[max(len(roots)+len(optional)-maxBatch, 0):]
		if err := g.run(roots, optional); err != nil {
			return hidden, err
		}
		if hidden = cmp.Or(hidden, g.unreadableReason); !g.overBudget() || len(roots)+len(optional) == 1 {
			needed = needed[len(roots):]
		} else if len(optional) == 0 {
			size = 1
		}
		optional = nil
	}
	return hidden, nil
}

func (g *graphRead) overBudget() bool {
	return g.names > maxNames || g.modules > maxModules || g.bytes > maxBytes || g.queries > maxQueries
}

func (g *graphRead) run(needed, optional []lookup) error {
	c := g.source.catalog
	version := c.version.Load()
	var roots []*node
	for i, l := range slices.Concat(needed, optional) {
		n := g.node(l)
		n.optional, roots = i >= len(needed), append(roots, n)
	}
	for len(g.pending) > 0 && !g.overBudget() {
		if err := g.fetch(g.nextBatch()); err != nil {
			return err
		}
	}
	results, together := g.solve(slices.Concat(roots, g.derivedFootprints)), len(roots) > 1
	for _, n := range roots[:len(needed)] {
		switch {
		case n.module != nil, g.overBudget() && together:
			continue
		case g.overBudget():
			n.module = statement.Unreadable(n.name + " references more code than Sluice analyzes")
			n.dependencies = dependencies{{}}
			n.knowledge = codeHidden
		default:
			n.knowledge = codeUnknown
		}
		n.analysis = nil
		results = append(results, n)
	}
	c.store(version, results, time.Now())
	defer c.lib.lock()()
	for _, n := range roots[:len(needed)] {
		c.failures.record(n.lookup, n.knowledge, cmp.Or(g.source.worker.problem, c.problem), time.Now())
		wasRead := n.exists && !n.provisional && !g.overBudget()
		if wasRead && n.isCallOrWrite() && !n.matchesAnyTable() {
			c.lib.addPopular(n.lookup)
		}
	}
	return nil
}

// node returns the node of a lookup, and queues it for fetching if it is not cached.
func (g *graphRead) node(l lookup) *node {
	n := g.nodes[l]
	if n != nil {
		if n.optional && n.failed { // a dropped prefetch is needed after all
			n.failed, g.pending = false, append(g.pending, n)
		}
		n.optional = false
		return n
	}
	n = &node{lookup: l, needsOwnQuery: l.isDDL()}
	g.nodes[l] = n
	if g.source.catalog.load(n) {
		return n
	}
	g.names++
	if l.inCatalog() {
		g.pending = append(g.pending, n)
	} else {
		n.complete(statement.Unreadable(l.name+" is not in the catalog"), codeHidden)
	}
	return n
}

// nextBatch dequeues the oldest pending node, and any others that can be fetched in the
// same query.
func (g *graphRead) nextBatch() (batch []*node) {
	first := g.pending[0]
	g.pending = slices.DeleteFunc(g.pending, func(n *node) bool {
		alone := n.needsOwnQuery || first.needsOwnQuery
		fits := n == first || len(batch) < maxBatch && !alone && n.sharesQueryWith(&first.lookup)
		if fits {
			batch = append(batch, n)
		}
		return fits
	})
	// Sort, so that the same names produce the same query, whichever of them were needed.
	slices.SortFunc(batch, func(a, b *node) int { return strings.Compare(a.key(), b.key()) })
	return batch
}

// tooManyDatabases is the placeholder for a database beyond maxDatabases.
var tooManyDatabases = &database{status: inaccessible}

// database returns the state of a database, or nil if the server cannot report it now.
func (g *graphRead) database(name string) (*database, error) {
	d, ok := g.databases[name]
	if ok {
		return d, nil
	}
	d, err := g.source.database(name)
	if err != nil && !isQueryRefused(err) {
		return nil, err
	}
	g.databases[name] = d
	return d, nil
}

func (g *graphRead) databaseName(n *node) string {
	if n.scope == inMaster {
		return "master"
	}
	return cmp.Or(n.database, g.source.catalog.key.Database)
}

// fetch queries the definitions of a batch of nodes, and finds the code that
// they call.
func (g *graphRead) fetch(batch []*node) error {
	d, err := g.database(batch[0].database)
	if err != nil {
		return err
	}
	batch = slices.DeleteFunc(batch, func(n *node) bool { return g.resolveWithoutQuery(n, d) })
	if len(batch) == 0 {
		return nil
	}
	sent := time.Now()
	rows, err := g.askDefinitions(batch)
	if errors.Is(err, errOverBudget) {
		return nil
	}
	if err != nil && (!isQueryRefused(err) || batch[0].scope != inMaster && isDatabaseUnavailable(err)) {
		return err
	}
	found, ok := parseDefinitions(rows, len(batch))
	if !ok {
		g.retry(batch, err)
		return nil
	}
	if end, _ := findTaggedRow(rows, rowEnd); end != string(rowPermission) && batch[0].scope != inMaster && g.source.needsPermission(batch[0].database) {
		return ErrPermission
	}
	g.addFootprints(batch, found, rows, sent)
	if batch[0].wantsFootprints() {
		return nil
	}
	for i, n := range batch {
		n.knowledge = codeRead
		n.analysis = nil
		if n.inManifest() && (n.indirect() || len(found[i]) > 0) {
			n.analysis = &analysis{lookup: n.lookup, content: contentOf(found[i])}
		}
		found[i] = slices.DeleteFunc(found[i], n.ignores)
		if n.optional && slices.ContainsFunc(found[i], func(d definition) bool { return !d.hasText }) {
			found[i] = nil // the unreadable code is reported when a client calls it
		}
		n.exists = len(found[i]) > 0
		n.failed = n.optional && !n.exists
	}
	for i, n := range batch {
		if !n.exists && (n.failed || slices.Contains(g.pending, n)) {
			continue
		}
		if !n.exists && !n.indirect() {
			if err := g.handleAbsent(n); err != nil {
				return err
			}
		}
		if n.exists && n.scope == inMaster { // read it from master, so that master is checked for changes
			n.alias(g.node(lookup{kind: callSummary, scope: inSchema, database: "master", schema: "dbo", name: n.name}))
			found[i] = nil
		}
		if n.isDDL() && n.lookup != serverDDLLookup && d.ddlTriggers.server != "" {
			n.alias(g.node(serverDDLLookup))
		}
		for _, def := range found[i] {
			g.modules++
			if g.overBudget() {
				return nil
			}
			g.add(n, def)
		}
		n.fetched = true
	}
	return nil
}

// ignores reports whether a definition is irrelevant to the lookup. As in a search, a column default that
// itself depends on the backend matters only to writeSummary, and any other default only to querySummary.
func (l *lookup) ignores(d definition) bool {
	if d.kind == "D" {
		return plainDefault(d) != (l.kind == querySummary)
	}
	return l.kind == querySummary && d.kind != "U" && !strings.Contains(searchedTypes, "'"+d.kind+"'")
}

// retry handles a batch whose query failed with err or returned malformed rows. One object may be
// locked, or the definitions together may be too long. So retry queues each needed node again, for
// a query of its own. A node that was already queried alone is marked as failed, or as rejected
// if the error is not transient. If the batch included prefetched names, retry also turns the
// catalog's prefetching off.
func (g *graphRead) retry(batch []*node, err error) {
	if slices.ContainsFunc(batch, func(n *node) bool { return n.optional }) {
		c := g.source.catalog
		unlock := c.lib.lock()
		c.prefetch = prefetchOff
		unlock()
	}
	rejected := err != nil && !transient(err) && !isDatabaseUnavailable(err) && !errors.Is(err, ErrNoResult)
	for _, n := range batch {
		switch {
		case n.scope == inMaster && hasNumber(err, errorOtherDatabase): // master is out of reach, so its procedures cannot be called either
			n.complete(missingSummary, codeRead)
		case n.scope == inMaster && isDatabaseUnavailable(err):
			n.complete(g.unreadableSummary(n, "", "is not visible"+remedies), codeHidden)
		case len(batch) > 1 && !n.optional:
			n.needsOwnQuery, g.pending = true, append(g.pending, n)
		case rejected && !n.optional:
			g.reject(n, err)
		default:
			n.failed = true
		}
	}
}

// reject completes a node whose query the server has rejected. Its code pins the callers until it is read.
func (g *graphRead) reject(n *node, err error) {
	n.complete(g.unreadableSummary(n, n.schema, "cannot be read: "+err.Error()), codeUnknown)
}

// complete sets the result of a node for which no definition will be analyzed.
func (n *node) complete(m *statement.Module, k knowledge) {
	n.fetched = true
	n.leafSummary = m
	n.knowledge = k
}

// resolveWithoutQuery settles n without fetching a definition, if the state d of its database
// allows that. For example, a database that does not exist has no code. It returns false if n needs
// a query.
func (g *graphRead) resolveWithoutQuery(n *node, d *database) (settled bool) {
	var listed *statement.Module
	if d != nil && d.status == readable && n.indirect() && n.lookup != serverDDLLookup {
		listed = summaryFromNames(d.names, utf16Of(n.name), n.kind == querySummary)
	}
	switch {
	case d == nil:
		n.fetched = true
		n.failed = true
	case d == tooManyDatabases:
		n.complete(statement.Unreadable(n.database+": the code uses too many databases"), codeHidden)
	case d.status == nonexistent && n.kind == querySummary: // probably a method, as in t.place.STDistance(...)
		n.complete(noEffectSummary, codeRead)
	case d.gone():
		n.complete(missingSummary, codeRead)
	case n.indirect() && d.status == readable && !d.canViewDefinitions && g.source.reader.bucket != nil: // the caller may see more objects
		n.complete(g.unreadableSummary(n, n.schema, "is not visible"+remedies), codeHidden)
	case listed != nil:
		n.complete(listed, codeRead)
	case d.status == readable:
		return false
	case n.indirect() && d.rejection != nil:
		g.reject(n, d.rejection)
	case n.indirect() && d.status == noCatalog: // a server without catalog views has no such code
		n.hide()
		n.complete(noEffectSummary, codeHidden)
	default:
		n.complete(g.unreadableSummary(n, n.schema, "is not visible"+remedies), codeHidden)
	}
	return true
}

// handleAbsent handles a procedure that the query did not find. It queues lookups for the other
// places where the server may find the name: the system procedures, then master, or another schema.
// When no place is left, the procedure counts as missing if the login sees every object, and
// otherwise as unreadable.
func (g *graphRead) handleAbsent(n *node) error {
	next := n.lookup
	next.anyUser = false
	switch inSys := strings.EqualFold(n.schema, "sys"); {
	case n.scope == inMaster:
		n.provisional = true // master is not checked for changes
	case n.scope == inSystemCode && inSys:
		n.leafSummary = missingSummary // every login sees the system's procedures
		return nil
	case n.scope == inSystemCode:
		next.scope = inMaster
		n.alias(g.node(next))
	case n.mayBeSystemCode():
		next.scope = inSystemCode
		if !inSys {
			next.schema = ""
		}
		n.alias(g.node(next))
	}
	if n.scope == inDefault { // in dynamic SQL the default schema is the caller's, not the module's
		next.scope, next.schema = inAnySchema, ""
		n.alias(g.node(next))
	}
	if len(n.aliases) > 0 {
		return nil
	}
	database := g.databaseName(n)
	complete, known := g.fullyVisible[database]
	if !known && (n.scope == inMaster || g.databases[n.database].canViewDefinitions) {
		rows, err := g.source.ask(fullVisibilityQuery(database))
		answer, ran := findTaggedRow(rows, rowLogin)
		n.failed = !ran
		if n.failed && err != nil && !isQueryRefused(err) {
			return err
		}
		if complete = answer == "1"; ran {
			g.fullyVisible[database] = complete
		}
	}
	n.leafSummary = missingSummary
	if !complete {
		n.leafSummary = g.unreadableSummary(n, n.schema, "is not visible"+remedies)
	}
	return nil
}

func (n *node) alias(to *node) { n.aliases, n.edges = append(n.aliases, to), append(n.edges, to) }

// add analyzes definition d of node n, and adds the code that d calls to the graph. This first pass
// assumes that the called code does nothing. If d calls nothing, the result is final. Otherwise d
// is saved, to be analyzed again once its callees have summaries.
func (g *graphRead) add(n *node, d definition) {
	g.bytes += len(d.text)
	var m *statement.Module
	switch {
	case d.kind == "FN" && d.hasText && n.kind != querySummary: // functions cannot change session state
		m = noEffectSummary
	case d.kind == "X" && strings.EqualFold(d.schema, "sys"): // extended procedures that change state are known by name
		m = noEffectSummary
	case !d.hasText || d.kind == "PC" || d.kind == "X":
		m = g.withheldSummary(n, d)
	default:
		d.userSchema = g.userSchema(n, d)
		g.noteDependencies(n, d)
		callees := map[*node]bool{}
		m = g.analyze(n, d, func(l lookup) *statement.Module {
			if to := g.node(l); !callees[to] {
				callees[to], n.edges = true, append(n.edges, to)
			}
			return noEffectSummary
		})
		if len(callees) > 0 {
			n.callingDefinitions = append(n.callingDefinitions, d)
			return
		}
	}
	n.leafSummary = mergeSummaries(n.leafSummary, m)
}
