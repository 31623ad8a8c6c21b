package backend

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/tds"
)

// strictQuestionTimeout limits the question to a server of TDS 8.0, which need not respond to earlier versions.
const strictQuestionTimeout = 2 * time.Second

// Forcing records which servers force encryption. The zero value is ready, and is safe for concurrent use.
//
// All servers respond alike to a client that requests encryption (MS-TDS 2.2.6.5). So Open first asks on a separate
// connection, in the same slot, which offers to encrypt only the login and ends after PRELOGIN. It asks again when the
// answer is old, or when the server may have restarted, as it must to change that setting.
type Forcing struct {
	// Changed, if set, is called when a server is found to force encryption, or to do so no longer.
	Changed func(address string, forced bool)

	servers sync.Map // *forcingRecord, by configured address
}

type forcingRecord struct {
	forced, known atomic.Bool
	validUntil    atomic.Pointer[time.Time] // nil if the server must be asked
}

// Result reports whether one of the servers at these configured addresses forces encryption, and whether any of them
// has answered.
func (f *Forcing) Result(addresses ...string) (forced, known bool) {
	for _, address := range addresses {
		if v, ok := f.servers.Load(address); ok {
			r := v.(*forcingRecord)
			known = r.known.Load() || known // read first, because it is written last
			forced = r.forced.Load() || forced
		}
	}
	return forced, known
}

// Outdated reports whether none of the servers at these configured addresses has given a recent answer.
func (f *Forcing) Outdated(addresses ...string) bool {
	for _, address := range addresses {
		if v, ok := f.servers.Load(address); ok && !v.(*forcingRecord).isDue() {
			return false
		}
	}
	return true
}

// Retain forgets all other servers than the given ones.
func (f *Forcing) Retain(addresses map[string]bool) {
	for address := range f.servers.Range {
		if !addresses[address.(string)] {
			f.servers.Delete(address)
		}
	}
}

// forcingRecord returns the record of the server at address. It returns nil if t needs none, and after a redirect.
func (t *Target) forcingRecord(address string) *forcingRecord {
	if t.Forcing == nil || t.Encryption == EncryptOff || address != t.Address {
		return nil
	}
	v, _ := t.Forcing.servers.LoadOrStore(cmp.Or(t.origin, t.Address), new(forcingRecord))
	return v.(*forcingRecord)
}

func (r *forcingRecord) isDue() bool {
	until := r.validUntil.Load()
	return until == nil || time.Now().After(*until)
}

// expire makes the next connection ask again. r may be nil.
func (r *forcingRecord) expire() {
	if r != nil {
		r.validUntil.Store(nil)
	}
}

func (r *forcingRecord) store(t *Target, forced bool) {
	changed := r.forced.Swap(forced) != forced
	r.known.Store(true)
	r.validUntil.Store(new(time.Now().Add(recheckAfter)))
	if changed && t.Forcing.Changed != nil {
		t.Forcing.Changed(t.Address, forced)
	}
}

// open is Open without the wait for a turn. It first asks whether the server forces encryption, if that is due.
func open(ctx context.Context, t *Target, address string, fedAuth bool) (*Wire, error) {
	record := t.forcingRecord(address)
	var onlyStrict bool
	var err error
	if record != nil && record.isDue() {
		if onlyStrict, err = record.ask(ctx, t); err != nil {
			return nil, err
		}
	}
	w, err := greet(ctx, t, address, func(w *Wire) (Stage, error) { return w.negotiate(fedAuth) })
	if err != nil {
		record.expire()
		return nil, err
	}
	if onlyStrict {
		record.store(t, true)
	}
	w.forcing = record
	return w, nil
}

// ask stores whether the server forces encryption. onlyStrict means that a server of TDS 8.0 has refused the question.
// It then forces encryption, unless it refuses every connection.
func (r *forcingRecord) ask(ctx context.Context, t *Target) (onlyStrict bool, err error) {
	asking := ctx
	if t.Encryption == EncryptStrict {
		var cancel context.CancelFunc
		asking, cancel = context.WithTimeout(ctx, strictQuestionTimeout)
		defer cancel()
	}
	var w *Wire // also set if the question fails
	_, err = greet(asking, t, t.Address, func(connected *Wire) (Stage, error) {
		w = connected
		return w.offerLoginEncryption()
	})
	if err == nil {
		r.store(t, w.PreLogin.Encryption == tds.EncryptRequired || w.PreLogin.Encryption == tds.EncryptOn)
		return false, w.GiveWay()
	}
	switch {
	case t.Encryption != EncryptStrict, ctx.Err() != nil, w != nil && w.closer.mayBeOpen:
		return false, err
	case asking.Err() != nil: // a slow server must not be taken for one that forces encryption
		r.store(t, r.forced.Load())
		return false, nil
	case w == nil:
		return false, err
	}
	return true, nil
}

// offerLoginEncryption exchanges PRELOGIN messages as a driver with Encrypt=False does, but starts no TLS.
func (w *Wire) offerLoginEncryption() (Stage, error) {
	h := tds.ClientHandshake{Encryption: tds.EncryptOff, Product: tds.ProductVersion{Major: 16}, LoopMark: w.target.LoopMark}
	greeted, err := h.Greet(w.closer.lent)
	w.PreLogin = greeted.Server
	switch {
	case errors.Is(err, tds.ErrLoop):
		err = errLoop
	case errors.Is(err, tds.ErrNoAgreement): // the server is ready for TLS
		err = nil
	}
	return StagePreLogin, err
}
