package unserved

import (
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
)

// On a direct connection a SET never waits, and clients rely on it. So the options that a skipped batch would have left take
// effect, if the node can restore them. A batch that only sets such options is not skipped at all.

// OptionChange classifies the options that a batch sets.
type OptionChange uint8

// The values of OptionChange.
const (
	// NoChange means that the batch does more than set options, or changes none. It is skipped like any other.
	NoChange OptionChange = iota
	// Applies means that the options take effect, as if the batch had run.
	Applies
	// Unrestorable is Applies for a client that keeps its server connection anyway. Otherwise the batch is skipped.
	Unrestorable
	// Redirects means that the batch is skipped. Later requests would do harm with the change if the client assumes that
	// the batch has failed.
	Redirects
)

// stopsOrRedirects are the options that decide where later statements run, or whether they run at all.
const stopsOrRedirects statement.Options = 1<<statement.Database | 1<<statement.FmtOnly | 1<<statement.NoExec |
	1<<statement.ParseOnly | 1<<statement.ShowplanAll | 1<<statement.ShowplanText | 1<<statement.ShowplanXML

// KeptOptions returns the options that take effect although their batch, with verdict v, is skipped. text is nil unless
// it is the whole batch. The context that a procedure sets is not among them, because the procedure might have failed.
func KeptOptions(text []byte, v *statement.Verdict) statement.Options {
	kept := v.Changes() &^ (v.Settings.Unfollowed() | stopsOrRedirects | 1<<statement.SessionKeys)
	if kept.Has(statement.ContextInfo) {
		if own := new(statement.Judge).Batch(text, true, statement.Settings{}); !own.Changes().Has(statement.ContextInfo) {
			kept &^= 1 << statement.ContextInfo
		}
	}
	return kept
}

// OptionChangeOf classifies a whole batch with verdict v. base holds the settings of a new login, and identityInsert
// means that the client has turned IDENTITY_INSERT on.
func OptionChangeOf(text []byte, v *statement.Verdict, base statement.Settings, identityInsert bool) OptionChange {
	if v.Harmless() || !statement.OnlySetsOptions(text) {
		return NoChange
	}
	switch changed := v.NetChanges(base); {
	case changed&stopsOrRedirects != 0:
		return Redirects
	case changed&v.Settings.Unfollowed() != 0, v.Pins() && identityInsert, slices.Contains(v.Reasons(), statement.IdentityInsert):
		return Unrestorable
	case v.Changes() == 0:
		return NoChange
	}
	return Applies
}
