package txpool

import (
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// This file puts a saved @@ERROR or row count in the text of a request that reads it; see package lastvalues. The
// buffered request stays as the client has sent it.

// replaceableText returns the text of a request that consists of one, if another can be sent in its place.
func (r *request) replaceableText() []byte {
	switch {
	case !r.fullyAnalyzed() || r.attempt.long || r.client.state.OutOfStep():
	case r.attempt.handleText != nil:
		return r.attempt.handleText
	case r.msg.typ == tds.PacketSQLBatch:
		return r.msg.body()
	case r.analysis.needsHandlePlan:
		return r.rpc.ReplaceableText()
	}
	return nil
}

// firstStatement returns the first statement of a request that consists of one text, unless a procedure reads the values.
func (r *request) firstStatement() statement.FirstStatement {
	if r.effects()&statement.CodeReadsLast != 0 {
		return statement.FirstStatement{}
	}
	return statement.ReadFirstStatement(r.replaceableText())
}

// substitutable reports whether the request reads an earlier @@ERROR or row count, and only where a number can take its place.
func (r *request) substitutable() bool {
	if r.effects()&(statement.NeedsError|statement.NeedsRowCount) == 0 {
		return false
	}
	first := r.firstStatement()
	return first.Substitutable()
}

// substitutedText returns the text to send instead of the request's, or nil.
func (r *request) substitutedText() []byte {
	text := r.withIdentityGuard(r.withSavedValue())
	if text == nil && (r.analysis.aliased || r.analysis.named) {
		text = r.replaceableText()
	}
	if r.analysis.aliased {
		text = r.withAlias(text)
	}
	if r.analysis.named {
		text = r.withNames(text)
	}
	return text
}

// withIdentityGuard makes the reads in the request's text fail if they get the placeholder for a lost identity value.
// Both the argument and the result are nil for the text as the client has sent it.
func (r *request) withIdentityGuard(text []byte) []byte {
	if !r.attempt.identityDoubt.HasPlaceholder() {
		return text
	}
	unguarded := text
	if text == nil {
		unguarded = r.replaceableText()
	}
	if guarded := statement.GuardIdentity(unguarded); guarded != nil {
		return guarded
	}
	return text
}

// withSavedValue returns the request's text with the saved number, or nil if it needs none or cannot have it.
func (r *request) withSavedValue() []byte {
	reads := r.valuesRequest(r.verdictSoFar())
	which, number := r.client.state.Values().Substitute(&reads)
	if which == 0 {
		return nil
	}
	if first := r.firstStatement(); first.Substitutable() {
		r.attempt.substituted = which
		return first.Substitute(which, number)
	}
	if which != statement.NeedsError || r.effects()&statement.CodeReadsLast != 0 {
		return nil
	}
	text := statement.ReplaceMarker(r.replaceableText(), number)
	r.attempt.savedIfMarked = text != nil
	return text
}

// sendInstead makes the attempt send another text in place of the batch, unless text is nil.
func (r *request) sendInstead(text []byte) {
	if text != nil {
		r.attempt.otherPayload = slices.Concat(r.msg.payload()[:r.msg.headers.Size], text)
	}
}
