package statement

import (
	"bytes"
	"hash/maphash"
	"sync/atomic"

	"sluice.internal/sluice.git/analysis/readonly"
)

// Size limits of the Texts cache.
const (
	textSlots = 1 << 12
	maxText   = 8000 // bytes; the longest text that is not nvarchar(max)
)

// Texts caches the analysis of recurring SQL texts that change no session
// state. It is safe for concurrent use.
type Texts struct {
	seed  maphash.Seed
	slots [textSlots]textSlot
}

type textSlot struct {
	text atomic.Pointer[PreparedText]
	last atomic.Uint64 // hash of the last text that caused a cache miss in this slot
}

// NewTexts returns an empty cache.
func NewTexts() *Texts { return &Texts{seed: maphash.MakeSeed()} }

// find returns the cache entry of a text, or nil. t may be nil.
func (t *Texts) find(text []byte) (p *PreparedText, hash uint64) {
	if t == nil || len(text) > maxText {
		return nil, 0
	}
	hash = maphash.Bytes(t.seed, text)
	for _, at := range t.slotsFor(hash) {
		if p := at.text.Load(); p != nil && bytes.Equal(p.Text, text) {
			return p, hash
		}
	}
	return nil, hash
}

// slotsFor returns the two slots that may hold a text with this hash.
func (t *Texts) slotsFor(hash uint64) [2]*textSlot {
	return [2]*textSlot{&t.slots[hash%textSlots], &t.slots[hash>>32%textSlots]}
}

// add caches a text on its second cache miss. Most texts with inline values
// occur only once.
func (t *Texts) add(text []byte, hash uint64) *PreparedText {
	if t == nil || len(text) > maxText {
		return nil
	}
	two := t.slotsFor(hash)
	at := two[0]
	if at.last.Swap(hash) != hash {
		return nil
	}
	if at.text.Load() != nil && two[1].text.Load() == nil {
		at = two[1]
	}
	p := &PreparedText{Text: bytes.Clone(text)}
	at.text.Store(p)
	return p
}

// PreparedText is a recurring SQL text, run directly or by sp_execute. It
// caches the text's effects if they leave the session unchanged. It is safe
// for concurrent use.
type PreparedText struct {
	Params, Text []byte // the parameter declaration and the text, in UTF-16LE; immutable

	cachedEffects [8]atomic.Uint64      // cached effects; see effectsSlot
	names         atomic.Pointer[Names] // the Names that the cached effects are valid for; see dependsOnNames

	footprint, fullFootprint atomic.Pointer[readonly.Footprint] // stored before cachedEffects, and valid for all of its elements
}

// footprintSlot returns the field that caches the readonly.Footprint for j's value of FullFootprint.
func (p *PreparedText) footprintSlot(j *Judge) *atomic.Pointer[readonly.Footprint] {
	if j.FullFootprint {
		return &p.fullFootprint
	}
	return &p.footprint
}

// A cache slot holds the Effects in its low 36 bits, and these values in the bits above.
const (
	effectsCached = 1 << (36 + iota) // the slot holds effects
	namesObjects
	mayCall
	endsConditionally

	sessionInfoShift = 40 // bit offset of the 24 bits of sessionInfoReads
)

// effectsSlot returns the element of p.cachedEffects to use. There is one for each combination of
// three facts that change the analysis: IMPLICIT_TRANSACTIONS may be ON, Judge.Code is set, and the
// text has its own scope.
func (p *PreparedText) effectsSlot(j *Judge, s *Settings, nested bool) *atomic.Uint64 {
	i := 0
	if s.MayBe(ImplicitTransactions, false) {
		i = 1
	}
	if j.Code != nil {
		i += 2
	}
	if nested {
		i += 4
	}
	return &p.cachedEffects[i]
}

// addCached adds the text's cached effects to v, if there are valid ones.
func (p *PreparedText) addCached(j *Judge, v *Verdict, nested bool) (e Effects, ok bool) {
	stored := p.effectsSlot(j, &v.Settings, nested).Load()
	footprint := p.footprintSlot(j).Load()
	if e = Effects(stored % effectsCached); stored == 0 || footprint == nil || sessionInfoReads(stored>>sessionInfoShift).causesPin(j) {
		return 0, false
	}
	if j.Code != nil {
		if names := j.Code.Names(); dependsOnNames(e, names) && names != p.names.Load() || stored&namesObjects != 0 && j.awaitsNames() {
			return 0, false
		}
	}
	v.Effects, v.namesObjects = v.Effects|e, v.namesObjects || stored&namesObjects != 0
	v.sessionInfo |= sessionInfoReads(stored >> sessionInfoShift)
	v.mayCall = stored&mayCall != 0
	v.endsConditionally = stored&endsConditionally != 0
	v.reads.Merge(footprint)
	v.reads.finish(j)
	return e, true
}

// dependsOnNames reports whether cached effects e become invalid when the database's Names change.
// That is so if the text writes, because a table may have gained a trigger. It is so for every text if
// the database has an object whose result may depend on the backend.
func dependsOnNames(e Effects, names *Names) bool {
	return e&Writes != 0 || names.hasBackendUses() || names.hasUnsearched()
}

// cachedVerdict returns the analysis of a cached text. It avoids a reader,
// whose setup costs as much as the lookup.
func (j *Judge) cachedVerdict(text []byte, s *Settings, nested bool) (v Verdict, ok bool) {
	if j.Texts == nil || j.FollowsTables || s.noExecOptions() != 0 {
		return v, false
	}
	p, _ := j.Texts.find(text)
	if p == nil {
		return v, false
	}
	v.Settings, v.initial = *s, *s
	_, ok = p.addCached(j, &v, nested)
	return v, ok
}

// analyzeCached is like analyzeWhole, but uses and fills the cache. The text must be the first of its
// request. p is the text's cache entry, or nil to look it up in Judge.Texts.
//
// The cache is bypassed under options such as NOEXEC, and if the text runs in another database. Those
// results would be wrong for other requests.
func (r *reader) analyzeCached(text []byte, p *PreparedText) {
	if r.noExecOptions() != 0 || r.databaseOverride.set || r.j.forUndo || r.j.FollowsTables {
		r.analyzeWhole(text)
		return
	}
	hash := uint64(0)
	if p == nil {
		p, hash = r.j.Texts.find(text)
	}
	if p != nil {
		if e, ok := p.addCached(&r.j, &r.v, r.nested); ok {
			r.values.didSetRowCount = r.values.didSetRowCount || e&LeavesLast == 0
			return
		}
	}
	var names *Names
	if r.j.Code != nil {
		names = r.j.Code.Names()
	}
	r.analyzeWhole(text)
	if !r.cacheable() || r.j.Code != nil && r.j.Code.Names() != names {
		return
	}
	if p == nil {
		p = r.j.Texts.add(text, hash)
	}
	if p == nil {
		return
	}
	if dependsOnNames(r.v.Effects, names) {
		p.names.Store(names)
	}
	stored := uint64(r.v.Effects) | effectsCached | uint64(r.v.sessionInfo)<<sessionInfoShift
	if r.v.namesObjects {
		stored |= namesObjects
	}
	if r.v.endsConditionally {
		stored |= endsConditionally
	}
	if r.v.mayCall {
		stored |= mayCall
	}
	if slot := p.footprintSlot(&r.j); slot.Load() == nil {
		slot.Store(new(r.v.reads.Footprint))
	}
	p.effectsSlot(&r.j, &r.v.Settings, r.nested).Store(stored)
}

// analyzeWhole analyzes a complete text.
func (r *reader) analyzeWhole(text []byte) {
	r.lex.b, r.lex.final = text[:len(text)&^1], true
	r.text = r.lex.b
	r.run()
	r.end()
	r.lex.b = nil
}

// cacheable reports whether the text leaves the session unchanged under any
// settings and parameter values, and runs no other code.
func (r *reader) cacheable() bool {
	const shown = Identity | BatchIdentity | Writes | ReadsLast | Implicit | Remembered | ReadsRemembered | ReadsScopeIdentity | Uncounted | LeavesLast |
		NeedsEarlier | MayNeedIdentity | ReadsCursorValues | replacesValues | UsesHostName | Inserts
	v := &r.v
	changesSession := len(v.events) > 0 || v.defines || r.assigned
	runsOtherCode := len(v.unread) > 0 || v.cursor.writes || r.tables.namesIndirectCode
	hidesWrite := r.tables.writes && v.Effects&Writes == 0
	varies := r.hasGoto || len(r.params.used) > 0 || hidesWrite
	return v.Effects&^shown == 0 && !changesSession && !runsOtherCode && !varies
}
