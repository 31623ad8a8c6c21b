package storedcode

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// A bucket with few databases is watched: in each second in which a catalog gets no routine check, it gets a poll.
// A poll is one plain scan of sys.objects on a connection that is already open. It decides only when the next check
// runs, so a poll that fails or misses a change leaves the routine checks to find it.

const (
	// maxWatched is the number of catalogs in recent use up to which a bucket is watched. It allows for the
	// system databases that administration tools use.
	maxWatched = 4
	recentUse  = 10 * time.Minute

	// pollPauseFactor limits the polls of all nodes to a tenth of one of the server's cores.
	pollPauseFactor = 10
	// quickPoll is the assumed duration of a poll before the first one, which includes a compilation.
	quickPoll = 4 * time.Millisecond
	// A poll without a connection is repeated pollAttempts times in all, each after at most pollWait.
	pollWait     = 150 * time.Millisecond
	pollAttempts = 3

	// Checks that polls cause may exceed the share of the server's time (share.go) in bursts of this many. Changed
	// modules have their own allowance, because programs that create scratch tables use up the other.
	moduleBurst = 60
	tableBurst  = 10

	rowPoll = 'r' // the fingerprints of all modules and of all objects
)

// pollQuery fingerprints a database's objects. Unlike a stamp, it needs no join, conversion or cryptographic hash.
func pollQuery(database string) Query {
	const hash = "CAST(CHECKSUM(o.object_id, o.schema_id, o.name, o.modify_date) AS bigint)"
	sys := sqlquote.Name(database) + ".sys."
	text := "SELECT CONCAT(N'r', SUM(CASE WHEN o.type IN " + moduleTypes + " THEN " + hash + " ELSE 0 END), N' ', SUM(" + hash + ")) FROM " +
		sys + "objects o WITH (NOLOCK)" +
		unionAll + "SELECT CONCAT(N'G', SUM(CAST(CHECKSUM(object_id, modify_date) AS bigint))) FROM " + sys + "triggers WITH (NOLOCK) WHERE parent_class = 0 AND is_disabled = 0" +
		unionAll + endMarkerSelect(database)
	return Query{Kind: roundtrip.CatalogPoll, Text: text}
}

// poll is the result of pollQuery for all databases of a catalog.
type poll struct {
	user             string // logins may see different objects
	begun            time.Time
	modules, objects string
	partial          bool // the login lacks VIEW DEFINITION on the catalog's own database
}

// watch polls one catalog. The library's lock guards it.
type watch struct {
	catalog  *catalog
	task     task
	attempts int
	// byBucket and byClient are the polls that have caused the latest checks, for each kind of login.
	byBucket, byClient poll

	took      time.Duration // estimated duration of a poll
	notBefore time.Time
	completed time.Time // when the last poll began that saw every object

	modulesPaidAt, tablesPaidAt time.Time // when the checks that polls have caused are within the share again
}

// watched reports whether few of the bucket's catalogs are in recent use. The caller holds the library's lock.
func (l *Library) watched() bool {
	if n := len(l.catalogs); n <= maxWatched || n > 16*maxWatched {
		return n <= maxWatched
	}
	recent := 0
	for _, c := range l.catalogs {
		if c.turn.inRotation() || c.turn.confirmed.IsZero() || time.Since(c.turn.confirmed) < recentUse {
			recent++
		}
	}
	return recent <= maxWatched
}

// startPolls polls the catalogs that have not just been checked, as far as the budget allows.
func (l *Library) startPolls(now time.Time) {
	r := &l.rotation
	if !l.watched() {
		return
	}
	for e := r.catalogs.Front(); e != nil && r.credit >= 1; e = e.Next() {
		c := e.Value.(*catalog)
		if now.Sub(c.turn.last) < minInterval/2 || !c.databases[""].isPollable() || l.paused(c.key.Database) {
			continue
		}
		if c.watch == nil {
			c.watch = &watch{catalog: c, took: quickPoll}
			c.watch.task.job = c.watch.run
		}
		if k := c.watch; k.task.done == nil && !now.Before(k.notBefore) {
			k.attempts = 0
			r.spend(l.submit(&k.task, routine))
		}
	}
}

// isPollable reports whether a poll can see the database's changes. d may be nil.
func (d *database) isPollable() bool {
	return d != nil && d.status == readable && !d.staleDates && !d.undated()
}

// pause returns the minimum time between two polls.
func (k *watch) pause() time.Duration {
	nodes := 1
	if l := k.catalog.lib; l.Nodes != nil {
		nodes = max(l.Nodes(), 1)
	}
	return pollPauseFactor * time.Duration(nodes) * k.took
}

// run never fails, and reports no problem: the routine checks do that.
func (k *watch) run(ctx context.Context, w *worker) error {
	c := k.catalog
	unlock := c.lib.lockOnce()
	defer unlock()
	databases := []string{c.key.Database}
	for _, name := range slices.Sorted(maps.Keys(c.databases)) {
		if name != "" && c.databases[name].isPollable() {
			databases = append(databases, name)
		}
	}
	wanted, byBucket := c.turn.inRotation(), c.readers.byBucket
	unlock()
	if !wanted {
		return nil
	}
	r, connected := k.connect(ctx, w, byBucket)
	if !connected {
		w.followUp = k.retry
		return nil
	}
	spent := w.queryTime
	p, err := readPoll(func(q Query) ([]string, error) { return w.runQuery(ctx, r, c.key.Database, q) }, databases)
	p.user = r.login.User()
	took := w.queryTime - spent
	w.followUp = func() {
		switch {
		case !c.turn.inRotation():
		case err == nil:
			k.record(p, r.bucket != nil, took)
		case !transient(err) || queryTimedOut(err):
			k.notBefore = time.Now().Add(uncheckedLifetime)
		}
	}
	return nil
}

// connect gets w an idle connection, preferably with the bucket's login. If clients use all connections, it
// waits briefly for one with their login.
func (k *watch) connect(ctx context.Context, w *worker, byBucket bool) (r reader, connected bool) {
	bucket, clients := k.catalog.candidates(time.Now())
	if !byBucket {
		bucket = nil
	}
	w.release()
	ctx, cancel := context.WithTimeout(ctx, pollWait)
	defer cancel()
	for _, r := range slices.Concat(bucket, clients) {
		size, inUse := w.lib.pool()
		idleOnly := r.bucket != nil || inUse < size
		if conn, err := r.login.Connect(context.WithValue(ctx, idleOnlyKey{}, idleOnly), r.database); err == nil {
			w.conn, w.leasedAt = conn, time.Now()
			return r, true
		}
	}
	return r, false
}

type idleOnlyKey struct{}

// IdleOnly reports whether a call of Login.Connect must fail unless it can have an idle connection immediately.
func IdleOnly(ctx context.Context) bool { return ctx.Value(idleOnlyKey{}) == true }

func (k *watch) retry() {
	if k.attempts++; k.attempts < pollAttempts {
		time.AfterFunc(pollWait, func() {
			defer k.catalog.lib.lock()()
			k.catalog.lib.submit(&k.task, routine)
		})
	}
}

func readPoll(ask queryFunc, databases []string) (poll, error) {
	p := poll{begun: time.Now()}
	for i, name := range databases {
		rows, sums, err := askForRow(ask, pollQuery(name), rowPoll)
		if err != nil {
			return p, err
		}
		modules, objects, _ := strings.Cut(sums, " ")
		triggers, _ := findTaggedRow(rows, rowDDLTriggers)
		p.modules, p.objects = p.modules+modules+" "+triggers+" ", p.objects+objects+" "
		if end, _ := findTaggedRow(rows, rowEnd); i == 0 {
			p.partial = end != string(rowPermission)
		}
	}
	return p, nil
}

// record starts a check, unless one has succeeded since an equal poll. The caller holds the library's lock.
func (k *watch) record(p poll, byBucket bool, took time.Duration) {
	c, r := k.catalog, &k.catalog.lib.rotation
	k.took = max(min(took, 2*k.took), time.Millisecond) // one slow poll is more likely a stall than a large catalog
	k.notBefore = p.begun.Add(k.pause())
	if r.pausedUntil.After(p.begun) { // polls count towards the share, so routine checks become rarer
		r.pausedUntil = r.pausedUntil.Add(c.lib.routinePause(min(took, k.took)))
	}
	last := &k.byClient
	if byBucket {
		last = &k.byBucket
	}
	paidAt, burst := &k.tablesPaidAt, time.Duration(tableBurst)
	switch {
	case p.user != last.user:
	case p.modules != last.modules, !c.databases[""].hasReliableStamp():
		paidAt, burst = &k.modulesPaidAt, moduleBurst
	case p.objects == last.objects && !c.turn.confirmed.Before(last.begun):
		k.complete(p)
		return
	}
	pause := c.lib.routinePause(c.turn.took)
	if paidAt.Sub(p.begun) > burst*pause {
		return
	}
	if paidAt.Before(p.begun) {
		*paidAt = p.begun
	}
	*paidAt, *last = paidAt.Add(pause), p
	k.complete(p)
	r.spend(c.submitRoutineCheck())
}

func (k *watch) complete(p poll) {
	if !p.partial {
		k.completed = p.begun
	}
}

// polledDelay returns how long a change may go unnoticed, if polls currently cover all catalogs in use. interval is
// the time between two turns. The caller holds the library's lock.
func (l *Library) polledDelay(interval time.Duration) (delay time.Duration, ok bool) {
	for e := l.rotation.catalogs.Front(); e != nil; e = e.Next() {
		k := e.Value.(*catalog).watch
		if k == nil {
			return 0, false
		}
		period := (k.pause() + interval - 1).Truncate(interval)
		if time.Since(k.completed) > 2*period+interval {
			return 0, false
		}
		delay = max(delay, period)
	}
	return delay, true
}
