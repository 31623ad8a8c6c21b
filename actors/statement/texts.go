package statement

import (
	"bytes"
	"hash/maphash"
	"sync/atomic"
)

// Bounds of Texts.
const (
	textPlaces = 1 << 12
	maxText    = 8000 // bytes: as long as a text is that is not nvarchar(max)
)

// Texts remembers texts that come again and again and do nothing to the session that
// runs them, so that they need not be read each time. Many goroutines may use it at once.
type Texts struct {
	seed   maphash.Seed
	places [textPlaces]textPlace
}

type textPlace struct {
	text atomic.Pointer[PreparedText]
	last atomic.Uint64 // hash of the last text that found no place here
}

// NewTexts returns Texts that remember none.
func NewTexts() *Texts { return &Texts{seed: maphash.MakeSeed()} }

// find returns a text if it is remembered. Without t there is none.
func (t *Texts) find(text []byte) (p *PreparedText, hash uint64) {
	if t == nil || len(text) > maxText {
		return nil, 0
	}
	hash = maphash.Bytes(t.seed, text)
	for _, at := range t.of(hash) {
		if p := at.text.Load(); p != nil && bytes.Equal(p.Text, text) {
			return p, hash
		}
	}
	return nil, hash
}

// of returns the places where a text may be.
func (t *Texts) of(hash uint64) [2]*textPlace {
	return [2]*textPlace{&t.places[hash%textPlaces], &t.places[hash>>32%textPlaces]}
}

// add remembers a text that was not found, if it comes for the second time: most of
// those with values in them never do.
func (t *Texts) add(text []byte, hash uint64) *PreparedText {
	if t == nil || len(text) > maxText {
		return nil
	}
	two := t.of(hash)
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

// PreparedText is a text that is run again and again, by sp_execute or as it is, with
// what it does if that is nothing to the session. Many goroutines may use it at once.
type PreparedText struct {
	Params, Text []byte // in UTF-16LE, and not changed: the declaration of parameters, the text

	harmless [8]atomic.Uint64      // effects; see place
	names    atomic.Pointer[Names] // none of which the text was found to have; see dependsOnNames
}

// Bits that are stored above the effects.
const (
	found = 1 << (32 + iota) // the effects are there
	namesObjects

	loginShift = 40 // of the LoginValues
)

// place returns where the effects are for a judge and a client with settings s.
func (p *PreparedText) place(j *Judge, s *Settings, nested bool) *atomic.Uint64 {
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
	return &p.harmless[i]
}

// recall adds to v what the text does, if that is known and nothing to the session.
func (p *PreparedText) recall(j *Judge, v *Verdict, nested bool) (e Effects, ok bool) {
	stored := p.place(j, &v.Settings, nested).Load()
	if e = Effects(stored); stored == 0 {
		return 0, false
	}
	if j.Code != nil {
		if names := j.Code.Names(); dependsOnNames(e, names) && names != p.names.Load() {
			return 0, false
		}
	}
	v.Effects, v.namesObjects = v.Effects|e, v.namesObjects || stored&namesObjects != 0
	v.login |= LoginValues(stored >> loginShift)
	return e, true
}

// dependsOnNames reports whether a text with effects e might do more, had it one of the names.
func dependsOnNames(e Effects, names *Names) bool { return e&Writes != 0 || names.hasBackendUses() }

// again is the verdict on a text that does nothing to the session, if that is remembered.
// It needs no reader, which takes as long to set up as to find the text.
func (j *Judge) again(text []byte, s *Settings, nested bool) (v Verdict, ok bool) {
	if j.Texts == nil || s.dry() != 0 {
		return v, false
	}
	p, _ := j.Texts.find(text)
	if p == nil {
		return v, false
	}
	v.Settings, v.firstly = *s, *s
	_, ok = p.recall(j, &v, nested)
	return v, ok
}

// read judges a text that is there as a whole, before which nothing has run. It is not
// read again if p, or what the judge remembers, shows that it does nothing. Where
// nothing runs (SET NOEXEC ON) that says nothing about what it does elsewhere.
func (r *reader) read(text []byte, p *PreparedText) {
	if r.dry() != 0 || r.in.set {
		r.whole(text)
		return
	}
	hash := uint64(0)
	if p == nil {
		p, hash = r.j.Texts.find(text)
	}
	if p != nil {
		if e, ok := p.recall(&r.j, &r.v, r.nested); ok {
			r.sure = r.sure || e&LeavesLast == 0
			return
		}
	}
	var names *Names
	if r.j.Code != nil {
		names = r.j.Code.Names()
	}
	r.whole(text)
	if !r.forgettable() || r.j.Code != nil && r.j.Code.Names() != names {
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
	stored := uint64(r.v.Effects) | found | uint64(r.v.login)<<loginShift
	if r.v.namesObjects {
		stored |= namesObjects
	}
	p.place(&r.j, &r.v.Settings, r.nested).Store(stored)
}

// whole judges a text that is there as a whole.
func (r *reader) whole(text []byte) {
	r.lex.b, r.lex.final = text[:len(text)&^1], true
	r.text = r.lex.b
	r.run()
	r.end()
	r.lex.b = nil
}

// forgettable reports whether the text leaves the session as it was, whatever its
// settings are, and runs nothing that it does not show.
func (r *reader) forgettable() bool {
	const shown = Identity | BatchIdentity | Writes | ReadsLast | Implicit | Remembered | ReadsRemembered | ReadsScopeIdentity | Uncounted | LeavesLast |
		NeedsEarlier | MayNeedIdentity | UsesHostName | Inserts
	v := &r.v
	return v.Effects&^shown == 0 && len(v.events) == 0 && len(v.unread) == 0 && !v.cursor.writes && !v.defines &&
		!r.assigned && !r.jumps && len(r.awaiting) == 0 && !r.seen.fired && (!r.seen.writes || v.Effects&Writes != 0)
}
