package serverstate

import "sluice.internal/sluice.git/analysis/statement"

// Inferred is the set of ON/OFF options whose values came from a read-back, not from a SET by the
// client. A read-back returns all options, and the node would have to restore each of them at every
// checkout. JDBC causes such a read-back just by turning autocommit off and on.
//
// So the inferred values are dropped when the server reports that its options are back at their
// login values. That is safe even if the report omits some options. The node detects a change to an
// omitted option only in the client's SQL, and Changed then removes that option from the set.
type Inferred uint16

// readableFlags are the options that SESSIONSTATE id 0 is assumed to cover.
const readableFlags Inferred = 1<<statement.RemoteProcTransactions - 1

// Changed removes from the set each option that a request has changed or made unknown.
func (in *Inferred) Changed(before, after *statement.Settings) {
	statement.Options(*in).Each(func(o statement.Option) {
		was, wasStated := before.Flag(o)
		if is, stated := after.Flag(o); is != was || stated != wasStated || after.Unknown().Has(o) {
			*in &^= 1 << o
		}
	})
}

// add marks as inferred each of the given ON/OFF options that the client has not set in s. Call it before a
// read-back fills in their values.
func (in *Inferred) add(s *statement.Settings, read statement.Options) {
	*in |= Inferred(unset(s, read))
}

// unset returns those of the given ON/OFF options that have no value in s, and need none.
func unset(s *statement.Settings, flags statement.Options) (found statement.Options) {
	flags.Each(func(o statement.Option) {
		if _, stated := s.Flag(o); !stated && !s.Unknown().Has(o) {
			found |= 1 << o
		}
	})
	return found
}

// drop returns s with the inferred options at their login values, and clears the set.
func (in *Inferred) drop(s statement.Settings) statement.Settings {
	s = s.Adopt(statement.Settings{}, statement.Options(*in)&^s.Unknown())
	*in = 0
	return s
}

// databaseDefaults are the options for which a database has a default. It applies unless the session has set the option.
const databaseDefaults Inferred = 1<<statement.AnsiNulls | 1<<statement.AnsiPadding | 1<<statement.AnsiWarnings | 1<<statement.ArithAbort |
	1<<statement.ConcatNullYieldsNull | 1<<statement.NumericRoundAbort | 1<<statement.QuotedIdentifier | 1<<statement.CursorCloseOnCommit |
	1<<statement.AnsiNullDfltOn | 1<<statement.AnsiNullDfltOff

// leftToDatabase returns the options that follow the current database, because the client has not set them. They are not
// read back without need: the SET that restores a value would also override the default of the next database.
func leftToDatabase(s *statement.Settings) statement.Options {
	return unset(s, statement.Options(databaseDefaults))
}

// TakeDatabaseDefaults removes from the set the options that may only reflect the current database, and returns them.
func (in *Inferred) TakeDatabaseDefaults() statement.Options {
	taken := *in & databaseDefaults
	*in &^= taken
	return statement.Options(taken)
}
