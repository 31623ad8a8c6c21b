package unserved

import (
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
)

// On a direct connection a SET never waits, and clients rely on it. So a batch that only sets options takes effect instead
// of being skipped, where that is safe.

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

// stopsOrRedirects are the options that decide where later statements run, on how many rows, or whether they run at all.
const stopsOrRedirects statement.Options = 1<<statement.Database | 1<<statement.RowCount | 1<<statement.FmtOnly | 1<<statement.NoExec |
	1<<statement.ParseOnly | 1<<statement.ShowplanAll | 1<<statement.ShowplanText | 1<<statement.ShowplanXML

// BrowseOptions are the options that programs set in the batch of a browse or a record lock. On a direct connection they
// take effect even if the read then times out.
const BrowseOptions statement.Options = 1<<statement.NoCount | 1<<statement.Isolation | 1<<statement.LockTimeout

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
