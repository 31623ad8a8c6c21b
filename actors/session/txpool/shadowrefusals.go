package txpool

import (
	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/observation/readiness"
)

// Refusals finds the requests of an observed client that transaction pooling would refuse although a connection is free.
// It belongs to the goroutine of its Shadow.
type Refusals struct {
	Shadow *Shadow
	// SPID is the ID of the client's server session. The client has fetched it where it would get an alias.
	SPID uint16

	lastError  int32 // of the previous request
	identities lastvalues.Forecast
}

// Of returns the reason for which verdict v would be refused, or "". Call it from Observer.Ran.
func (f *Refusals) Of(v *statement.Verdict) string {
	r := f.Shadow.current.request
	isRequest := r != nil && v == &r.analysis.verdict // otherwise v describes code that was read late
	losesIdentity := isRequest && f.followIdentities(r)
	if isRequest {
		defer func() { f.lastError = r.response.summary.Number() }()
	}
	switch {
	case f.Shadow.client.countsUsers(v, v.OtherSessions()):
		return readiness.ReasonSessionList
	case !isRequest || !r.analysis.want.Executes():
	case f.confusesAlias(r):
		return readiness.ReasonSPIDAlias
	case losesIdentity, f.losesError(r):
		return readiness.ReasonValueLost
	}
	return ""
}

// confusesAlias applies the rules of preparation.checkAlias.
func (f *Refusals) confusesAlias(r *request) bool {
	a := r.client.alias.Load()
	if a == nil {
		return false
	}
	r.attempt.aliasSearch = r.searchAlias(f.SPID)
	use := r.aliasUse(a, &r.analysis.verdict)
	use.Lost = false // an observed client's alias has no lease
	return a.history.Admit(use) != ""
}

// followIdentities must see every request. It reports whether r reads an identity value that a busy pool would have lost.
func (f *Refusals) followIdentities(r *request) bool {
	if r.msg.reset {
		f.identities = lastvalues.Forecast{}
	}
	if f.Shadow.current.cost.Checkout {
		f.identities.Checkout(r.client.settings.IdentityHold > 0)
	}
	reads := r.valuesRequest(&r.analysis.verdict)
	return f.identities.Run(r.client.state.Values(), &reads, r.valuesOutcome())
}

// losesError reports whether the request reads an @@ERROR that another backend could not be given: the number does not fit
// into the text, and the node cannot raise that error.
func (f *Refusals) losesError(r *request) bool {
	c := r.client
	if f.lastError == 0 || r.effects()&statement.NeedsError == 0 || r.msg.reset || c.state.PinnedBeyondTransaction() {
		return false
	}
	inText := r.effects()&statement.CodeReadsLast == 0 && statement.ReplaceMarker(r.replaceableText(), int64(f.lastError)) != nil
	keepsBackend := c.machine.Open() && !c.state.HasOnlyRead()
	return !keepsBackend && !inText && !r.substitutable() && query.ErrorBatch(f.lastError, &r.analysis.want, c.machine.Open()) == ""
}
