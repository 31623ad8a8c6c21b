package lastvalues

import (
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
)

// Forecast follows the identity values of an observed client as in a busy pool, where each checkout gives it a backend
// that was reset. The zero value is that of a new session.
type Forecast struct {
	client  Client
	backend Backend
}

// Checkout records that the next request gets another backend. saves means that the node saves the values first.
func (f *Forecast) Checkout(saves bool) {
	if saves {
		f.save()
	}
	f.backend = Backend{}
}

// save assumes that a request which may have generated no identity has generated none.
func (f *Forecast) save() {
	vs := f.client.lasting
	if vs == nil {
		return
	}
	var read query.Lasting
	for i, v := range vs {
		if !v.partial {
			read[i] = "1"
		}
	}
	vs.save(read, &f.backend.lasting)
}

// Run records a finished request, and reports whether it would have been refused for a lost identity value. observed
// has the habits of the client's application.
func (f *Forecast) Run(observed *Client, r *Request, o Outcome) (lost bool) {
	if vs, held := f.client.lasting, &f.backend.lasting; vs != nil {
		wants := r.needs() | observed.mayNeed(&f.backend, r)
		for i, v := range vs {
			if wants&valueEffects[i].needs != 0 && !v.unsaved {
				held[i] = v.version
			}
		}
		lost = vs.missing(r.needs()&needsIdentities, held) != ""
	}
	if o.Response.Inserted {
		o.Effects |= statement.ReplacesIdentity | statement.ReplacesScopeIdentity
	}
	f.client.countRequest()
	f.client.recordLasting(&f.backend, &o)
	return lost
}
