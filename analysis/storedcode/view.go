package storedcode

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
	"unsafe"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// View is the stored code of one database as one login sees it (a Place). It holds no definitions:
// it knows which catalog serves the login, and the login's default schema. A view stays usable
// after it was evicted.
type View struct {
	lib   *Library
	place Place

	current        atomic.Pointer[catalog] // the catalog that serves this view; never nil
	schema         atomic.Pointer[string]  // default schema; nil until queried; "" if the server reported none
	clients        atomic.Int32            // number of clients whose last request used this view
	hiddenReported atomic.Bool             // Library.Hidden was called
	access         access

	// The rest is guarded by the library's lock.
	slot       lruSlot
	login      Login // a recent client's login; nil if all clients were in observe mode
	private    bool  // no login available to the view can read all definitions
	schemaTask task
	turn       turn
}

func newView(l *Library, p Place) *View {
	v := &View{lib: l, place: p}
	v.schemaTask.job = v.readSchema
	v.attach()
	return v
}

func (v *View) updateSize() {
	p := &v.place
	v.lib.part.put(&v.slot, v, int(unsafe.Sizeof(*v)+unsafe.Sizeof(*p))+len(p.User)+len(p.Home)+len(p.Database))
	v.lib.part.trim()
}

func (v *View) evict() {
	v.lib.part.remove(&v.slot)
	v.lib.rotation.remove(&v.turn)
	v.schema.Store(nil) // the schema is no longer checked for changes
	delete(v.lib.views, v.place)
}

// forget drops the login's cached permissions and default schema. The caller holds
// the library's lock.
func (v *View) forget() {
	v.private = false
	v.schema.Store(nil)
	v.access.answer.Store(nil)
	v.hiddenReported.Store(false)
	v.schemaTask.retryNow()
	if c := v.current.Load(); c.key.private() {
		c.used.Store(false) // the next request attaches the shared catalog
	}
}

// attach points v.current to the right catalog, and returns that catalog. A private view has a
// catalog of its own; other views share the database's. The caller holds the library's lock.
func (v *View) attach() *catalog {
	key := catalogKey{Database: v.place.Database}
	if v.private {
		key = catalogKey(v.place)
	}
	c := v.current.Load()
	if c == nil || c.key != key || c.evicted {
		c = v.lib.catalog(key)
		v.current.Store(c)
	}
	return c
}

// use returns the view's catalog, marks both as recently used, and schedules routine checks.
//
// Callers pass a login if a request is running in the view's database. The view keeps that login
// for catalog queries. Such a request also suggests that an offline or absent database is back, so
// the catalog is marked for a new check. The caller holds the library's lock.
func (v *View) use(login Login) *catalog {
	if login != nil {
		v.login = login
	}
	c := v.attach()
	if v.login != nil || c.readers.lastView == nil {
		c.readers.lastView = v
	}
	gone := c.databases[""].gone()
	if gone && login != nil {
		c.changedAt.Store(v.lib.events.Add(1))
	}
	c.used.Store(!gone)
	v.lib.part.touch(&v.slot)
	v.lib.part.touch(&c.slot)
	v.lib.scheduleChecks(c)
	return c
}

// forDatabase returns the same login's view of the named database. For "" or v's own database, it
// just returns v. Otherwise it takes the library's lock, and marks the other view as used.
func (v *View) forDatabase(database string) *View {
	if database == "" || database == v.place.Database {
		return v
	}
	defer v.lib.lock()()
	p := v.place
	p.Database = database
	o := v.lib.view(p)
	if v.login != nil {
		o.login = v.login
	}
	o.use(nil)
	return o
}

// opensDatabase reports whether the login is known to have access to the database.
func (v *View) opensDatabase() bool { return v.place.Database == v.place.Home || v.clients.Load() > 0 }

// defaultSchema returns the schema in which to look up unqualified names. An empty schema means
// that they are looked up in every schema. ok is false if the server must be asked first.
func (v *View) defaultSchema(n *names) (schema string, ok bool) {
	if !n.severalSchemas || v.place.User == "" {
		return "", true
	}
	if s := v.schema.Load(); s != nil {
		return *s, true
	}
	return "", n.gone
}

// names returns the database's object names for the analyzer, or nil if they have not been read.
// The event argument is the number of the last code change before the request began. If the catalog
// is too old for that request, or the database is gone, the unverified names are returned.
func (v *View) names(event uint64) *statement.Names {
	c := v.current.Load()
	valid := c.usableAt(event) && !c.objects.unchecked.Load() // load this first: a check publishes the names before it marks the catalog usable
	switch n := c.names.Load(); {
	case n == nil:
		return nil
	case valid && !n.gone:
		return n.current
	default:
		return n.unverified
	}
}

// gone reports whether the database was offline or absent at its last check.
func (v *View) gone() bool {
	n := v.current.Load().names.Load()
	return n != nil && n.gone
}

// summary returns the cached summary of a procedure or, if triggers is set, of a table's triggers. It returns
// nil if the summary is missing or too old for the request; see View.names for event. The hidden result means
// that the summary pins clients for a reason that may be temporary, such as a missing permission.
func (v *View) summary(triggers bool, name statement.ObjectName, event uint64) (m *statement.Module, hidden bool) {
	if len(name.Database) > 0 {
		v = v.forDatabase(tds.DecodeUTF16(name.Database))
	}
	c := v.current.Load()
	if !c.usableAt(event) || !v.unaffected(c, triggers, name, event) {
		return nil, false
	}
	n := c.names.Load()
	if n == nil { // the catalog was just evicted
		return nil, false
	}
	if triggers {
		if m = summaryFromNames(n.current, name.Name, name.Queried); m != nil {
			return m, false
		}
	}
	schema, ok := v.defaultSchema(n)
	if !ok && len(name.Schema) == 0 {
		return nil, false
	}
	var room [160]byte
	doubtful := c.unconfirmed(event) // load this first: a check drops entries before it marks the catalog confirmed
	m, provisional := c.get(appendKeyOf(room[:0], triggers, name, schema))
	if doubtful && m != nil && m.CallsMissing() {
		return nil, false
	}
	if m != nil && !triggers && c.key.private() && string(name.Schema) == statement.AnyName+"\x00" {
		// The impersonated user's schema may have a procedure of this name that the login cannot see.
		m = statement.Unreadable(tds.DecodeUTF16(name.Name) + ": called as another user; name its schema, or GRANT VIEW DEFINITION on the database")
		provisional = true
	}
	hidden = provisional && m != nil && m.Unseen() != ""
	if hidden || triggers && (m == nil || provisional) {
		if last := v.lastAnalysis(triggers, name); last != nil {
			return last, false
		}
	}
	return m, hidden
}

func (v *View) known(ref statement.Reference, event uint64) *statement.Module {
	m, _ := v.summary(ref.Triggers, objectName(ref), event)
	return m
}

// resolve returns the lookup that a reference needs, if any. If the lookup depends on an
// unknown default schema, it instead returns the task that queries the schema. The caller
// holds the library's lock.
func (v *View) resolve(c *catalog, ref statement.Reference, now time.Time) (l lookup, needed bool, first *task) {
	n := c.names.Load()
	if n == nil || ref.Triggers && summaryFromNames(n.current, utf16Of(ref.Name), ref.Queried) != nil {
		return l, false, nil
	}
	schema, ok := v.defaultSchema(n)
	if !ok && ref.Schema == "" {
		return l, false, &v.schemaTask
	}
	ref.Database = ""
	l = newLookup(ref, schema)
	return l, c.needsLookup(l, now), nil
}

// progress is work that a caller can wait for. The zero value means that there is none.
type progress struct {
	done  <-chan struct{} // closed when an attempt has ended
	since time.Time       // when the work was first requested
}

func (p progress) or(other progress) progress {
	if p.done != nil {
		return p
	}
	return other
}

// request submits the tasks that a client's request needs: a check of the database, and the lookups
// of refs. See View.names for event.
//
// It returns just one of the unfinished tasks, for the caller to wait on. A zero result means that
// there is nothing to wait for: each result is cached, or is backing off after a failure.
func (v *View) request(refs []statement.Reference, event uint64, how priority) (p progress) {
	byView := map[*View][]statement.Reference{v: nil}
	for _, ref := range refs {
		o := v.forDatabase(ref.Database)
		byView[o] = append(byView[o], ref)
	}
	defer v.lib.lock()()
	for o, refs := range byView {
		p = p.or(o.requestOwn(refs, event, how))
	}
	return p
}

func (v *View) requestOwn(refs []statement.Reference, event uint64, how priority) (p progress) {
	c, now := v.use(nil), time.Now()
	valid := c.validAt(event)
	reads := !valid
	if c.recheckDue(now) && c.read.done == nil { // do not wait for the next routine check
		c.submitCheck(routine)
	}
	for _, ref := range refs {
		if awaits, _ := v.awaitsCheck(c, ref, event); awaits {
			c.objects.awaitedEvent = max(c.objects.awaitedEvent, event)
		} else if valid {
			l, needed, first := v.resolve(c, ref, now)
			if first != nil {
				p = p.or(v.lib.submit(first, how))
			}
			if e := c.entries[l.key()]; c.unconfirmed(event) && e != nil && e.module != nil && e.module.CallsMissing() {
				c.checkDue = true
			} else if !needed {
				continue
			}
		}
		reads = true
		c.want(wantedRef{view: v, ref: ref})
	}
	if reads {
		p = v.lib.submit(&c.read, how).or(p)
	}
	return p
}

// searchProgress returns the search that a request should wait for, if there is one.
func (v *View) searchProgress() (p progress) {
	c := v.current.Load()
	if !c.mayAwaitSearch() {
		return p
	}
	defer v.lib.lock()()
	if c.searchAwaited.Load() {
		p = c.search.searchProgress()
	}
	for _, s := range c.otherSearches {
		p = p.or(s.progress(c))
	}
	return p
}

func (c *catalog) mayAwaitSearch() bool { return c.searchAwaited.Load() || c.othersUnsearched.Load() }

func (t *task) searchProgress() progress {
	p := t.progress()
	if !t.running() { // shorten the wait, or a backlog of searches would delay every first use by MaxWait
		p.since = p.since.Add(maxQuickSearchTime - MaxWait)
	}
	return p
}

// ask runs a query with the view's login.
func (v *View) ask(ctx context.Context, w *worker, q Query) ([]string, error) {
	unlock := v.lib.lock()
	login := v.login
	unlock()
	if login == nil {
		return nil, errNoLogin
	}
	return w.queryFuncFor(ctx, reader{login: login, view: v}, v.place.Database)(q)
}

// readSchema asks for the login's default schema.
func (v *View) readSchema(ctx context.Context, w *worker) error {
	if w.awaited && v.schema.Load() != nil { // an earlier attempt has already fetched the schema
		return nil
	}
	rows, err := v.ask(ctx, w, schemaQuery(v.place.Database))
	mayPass := transient(err) || isDatabaseUnavailable(err) && v.opensDatabase()
	if err != nil && !errors.Is(err, errNoLogin) && (mayPass || v.schema.Load() != nil) {
		return err
	}
	schema, _ := findTaggedRow(rows, rowSchema) // without a default schema, names are looked up in every schema
	defer v.lib.lock()()
	if old := v.schema.Swap(&schema); old != nil && *old != schema {
		v.current.Load().advanceVersion()
	}
	v.lib.scheduleSchemaChecks(v)
	return nil
}

// reportUnreadable calls Library.Hidden for the view's first unreadable procedure.
func (v *View) reportUnreadable(hidden string) {
	if v.lib.Hidden != nil && v.place.User != "" && !v.hiddenReported.Swap(true) {
		v.lib.Hidden(v.place, hidden)
	}
}
