package txpool

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/modules"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// storedCode is what there is to know of the procedures and triggers that a client's
// requests run.
type storedCode struct {
	shelf    *modules.Shelf // of the database that the client used last
	version  uint64         // of the shelf, when a request was judged
	unread   []unreadCode
	defined  bool             // the client has changed stored code in its transaction, or with unread code pending
	awaited  bool             // a response was held back for the unread code already
	reliance modules.Reliance // of the last request on shelf
	idle     uint32           // counts idle periods, see watchUnread
}

// unreadCode is stored code that ran before its definition was read. It pins the client until
// settleCode has read it.
type unreadCode struct {
	shelf *modules.Shelf
	ref   statement.Reference
}

// maxUnread bounds unread code. A client with more stays pinned until it resets.
const maxUnread = 256

// ownProcedure names the pin for a procedure that is not in the catalog, but that the client
// may have created in its open transaction.
const ownProcedure = "a procedure that the transaction may have created"

// judge is the judge of the client's requests, which run with settings s. With a library
// it knows the code that is stored in their database.
func (k *storedCode) judge(p *Pool, s *statement.Settings) statement.Judge {
	j := p.settings.Judge
	j.Lasting, j.LastingInside, j.Version = p.login.traits.Lasting, p.login.traits.LastingInside, p.conn.Version()
	if p.settings.Code == nil || j.Unseen == statement.PinUnseen {
		return j
	}
	at := modules.Place{User: p.login.key.User, Home: p.login.key.Database, Database: s.Database()}
	if at.Database == "" {
		at.Database = p.login.base.Database()
	}
	if at.Database == "" || s.Unknown().Has(statement.Database) {
		j.Unseen = statement.PinUnseen // nobody knows whose code it is
		return j
	}
	if k.shelf == nil || k.shelf.Place() != at {
		k.shelf = p.settings.Code.Shelf(at)
	}
	j.Code, k.version = k.shelf, k.shelf.Version()
	j.Impersonating = p.state.Impersonating()
	return j
}

// noteUnread records the code that a finished request ran without its definition being known.
func (p *Pool) noteUnread(v *statement.Verdict, now time.Time) {
	k := &p.code
	if k.defined && v.CallsMissing() {
		p.state.Pin(statement.UnseenCode, ownProcedure, v.Digest, now)
	}
	p.usedLoginValues(v.LoginValues())
	k.defined = k.defined || v.Defines()
	for _, ref := range v.Unread() {
		switch o := (unreadCode{k.shelf, ref}); {
		case slices.Contains(k.unread, o):
		case len(k.unread) < maxUnread:
			k.unread, k.awaited = append(k.unread, o), false
		default:
			p.state.Pin(statement.UnseenCode, "too many unread modules", v.Digest, now)
		}
	}
}

// catalogReadable reports whether catalog queries on the client's connection give the right
// answer: the session executes statements, runs as the login, and expects no bulk rows.
func (p *Pool) catalogReadable() bool {
	return p.state.Settings.Executes() && !pinnedBy(&p.state, statement.ExecuteAs, statement.AppRole, statement.BulkLoad)
}

// needsCode reports whether the request depends on stored code, and whether it runs in a
// transaction or may begin one. Nothing can be fetched inside a transaction, so the trigger
// names must be known before it.
func (p *Pool) needsCode(r *request) (needs, transacts bool) {
	judged := p.code.version
	if p.settings.Code == nil || r.msg.typ == tds.PacketBulkLoad || p.code.judge(p, &r.judged.want).Code == nil {
		return false, false
	}
	if judged != p.code.version { // another client has refreshed the cache
		p.judgeAgain(r)
	}
	v := r.known()
	transacts = p.transacts(r, v.Effects)
	needs = transacts || v.Effects&(statement.Writes|statement.Unseen) != 0 || !r.msg.complete
	switch {
	case needs:
		p.code.reliance = modules.RunsCode
	case v.NamesObjects():
		p.code.reliance, needs = modules.ReadsOnly, p.code.shelf.Outdated(r.msg.start)
	}
	return needs, transacts
}

// transacts reports whether a request with effects e runs in a transaction, or may begin one.
func (p *Pool) transacts(r *request, e statement.Effects) bool {
	return r.msg.typ == tds.PacketTransMgr || p.core.Deferred() || p.core.Open() || e&(statement.Begins|statement.Implicit) != 0
}

// readsCode reports whether readCode would send a catalog query.
func (w preparation) readsCode() bool {
	needs, _ := w.p.needsCode(w.r)
	return needs && (len(w.r.known().Unread()) > 0 || w.p.code.shelf.Expired(time.Now()))
}

// readCode fetches the definitions that the request needs, checks that cached ones are still
// current, and analyzes the request again. Code that stays unread is settled afterwards.
func (w preparation) readCode() error {
	p, r := w.p, w.r
	needs, transacts := p.needsCode(r)
	if !needs {
		return nil
	}
	shelf := p.code.shelf
	if !w.mayAsk(r.known()) {
		shelf.Request(r.known().Unread(), transacts)
		return nil
	}
	begun := p.settings.Code.Now()
	if shelf.Due(time.Now()) {
		if err := shelf.Look(r.prober().Catalog); err != nil {
			return err
		}
		p.judgeAgain(r)
	}
	for range 2 { // the first definitions may reveal more references
		unread := r.known().Unread()
		if len(unread) == 0 {
			break
		}
		if err := shelf.ReadAt(begun, unread, r.prober().Catalog); err != nil {
			return err
		}
		p.judgeAgain(r)
	}
	return w.requestCode(transacts)
}

// settleCode reads the code that ran unread and applies its effects to the client's state. It
// runs as soon as a response leaves no transaction open, so that an idle client is not pinned
// by an open question. What cannot be read now stays unread, see watchUnread.
func (p *Pool) settleCode(server query.Prober) error {
	k := &p.code
	p.learnKnown()
	var done []<-chan struct{}
	for shelf, refs := range k.unreadByShelf() {
		if err := shelf.Read(refs, server.Catalog); err != nil {
			return err
		}
		done = append(done, shelf.Request(refs, false)...)
	}
	if !k.awaited {
		k.awaited = true
		awaitAll(done, briefWait, nil)
	}
	p.learnKnown()
	return nil
}

func (k *storedCode) unreadByShelf() map[*modules.Shelf][]statement.Reference {
	refs := map[*modules.Shelf][]statement.Reference{}
	for _, o := range k.unread {
		refs[o.shelf] = append(refs[o.shelf], o.ref)
	}
	return refs
}

// learnKnown applies the unread code that has been read meanwhile.
func (p *Pool) learnKnown() {
	k := &p.code
	known := make([]*statement.Module, len(k.unread))
	// A pin stands for a name, which may have run in several databases: it must outlast them all.
	waiting := map[statement.Reference]bool{}
	for i, o := range k.unread {
		if known[i] = o.shelf.Known(o.ref); known[i] == nil {
			waiting[o.ref] = true
		} else if known[i].UsesHostName() {
			p.calledHostName()
		}
	}
	var rest []unreadCode
	for i, o := range k.unread {
		switch {
		case waiting[o.ref]:
			rest = append(rest, o)
		case k.defined && known[i].CallsMissing():
			p.state.Learn(o.ref, statement.Unreadable(ownProcedure), time.Now())
		default:
			p.state.Learn(o.ref, known[i], time.Now())
		}
	}
	k.unread = rest
}

// judgeAgain judges the request by what is known of stored code now.
func (p *Pool) judgeAgain(r *request) {
	switch j := p.code.judge(p, &r.judged.want); {
	case r.judged.scans:
		r.judgeBeginning(j)
	case r.judged.known:
		r.judgeWhole(j)
	}
}

// mayAsk reports whether a catalog query may precede the request. It must not change what the
// request reads of the previous one, or what an open transaction sees and locks.
func (w preparation) mayAsk(v *statement.Verdict) bool {
	return (!w.p.core.Open() || w.p.core.Deferred()) && !w.queryWouldInterfere(v) && w.p.catalogReadable()
}
