package serverstate

import "sluice.internal/sluice.git/actors/statement"

// Inferred are the ON/OFF options that a client has never set. They have values in its settings only
// because a read-back returns all options. JDBC causes this by turning autocommit off and on again,
// and each value would then have to be restored at every checkout.
//
// When the server reports that the options are as at login again, these values are dropped. That is
// correct even if the report covers only some options. A covered option has the login's value. A
// change of any other option is detected only from the client's SQL, and Changed records it.
type Inferred uint16

// readableFlags are the options that SESSIONSTATE id 0 is assumed to cover.
const readableFlags Inferred = 1<<statement.RemoteProcTransactions - 1

// Changed records that a request has changed the client's settings.
func (in *Inferred) Changed(before, after *statement.Settings) {
	statement.Options(*in).Each(func(o statement.Option) {
		was, wasStated := before.Flag(o)
		if is, stated := after.Flag(o); is != was || stated != wasStated || after.Unknown().Has(o) {
			*in &^= 1 << o
		}
	})
}

// add records the options that s leaves at their login values, before they are read back.
func (in *Inferred) add(s *statement.Settings) {
	statement.Options(readableFlags).Each(func(o statement.Option) {
		if _, stated := s.Flag(o); !stated && !s.Unknown().Has(o) {
			*in |= 1 << o
		}
	})
}

// drop returns s with the inferred options at their login values, and clears the set.
func (in *Inferred) drop(s statement.Settings) statement.Settings {
	s = s.Adopt(statement.Settings{}, statement.Options(*in)&^s.Unknown())
	*in = 0
	return s
}
