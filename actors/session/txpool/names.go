package txpool

import (
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// This file gives a request its client's host and application names. Its own text gets them by substitution. Stored
// code gets them from a backend that has logged in with them; package clientstate decides when.

func (c *Client) ownNames() statement.OwnNames { return c.login.Own.Names(&c.login.Key) }

// planNames decides after each analysis whether the request's text gets the client's names. It removes from the
// verdict the names that the request then reads nowhere else.
func (r *request) planNames() {
	v, names := &r.analysis.verdict, r.client.ownNames()
	if r.analysis.streamed || v.LoginValues()&names.Of == 0 {
		return
	}
	if r.executesNothing() {
		v.DropLoginValues(names.Of)
		return
	}
	text := names.Omit(r.replaceableText())
	if text == nil {
		return
	}
	r.analysis.named = true
	// This analysis lacks the values of parameters. It finds unreadable code if they may be dynamic SQL.
	if rest := r.verdictOf(text); !rest.RunsUnreadableCode() {
		v.DropLoginValues(names.Of &^ rest.LoginValues())
	}
}

// withNames returns the text with the client's names.
func (r *request) withNames(text []byte) []byte {
	if named := r.client.ownNames().Substitute(text); named != nil {
		return named
	}
	return text
}

// planned describes the analyzed request for package clientstate.
func (r *request) planned() clientstate.Request {
	a := &r.analysis
	return clientstate.Request{
		Verdict: r.verdictSoFar(), Type: r.msg.typ, Analyzed: a.hasVerdict && !a.streamed, Complete: r.msg.complete, Reset: r.msg.reset,
		Pins: r.analysis.needsTables || a.pin != "", OnlyEnds: r.onlyEndsTransaction(),
	}
}

// onlyEndsTransaction reports whether the request is a commit or a rollback, after which the server has no transaction.
func (r *request) onlyEndsTransaction() bool {
	if !r.client.machine.Open() || r.msg.typ == tds.PacketSQLBatch && r.effects()&(statement.Commits|statement.RollsBack) == 0 {
		return false
	}
	m, ok := r.transactionRequest()
	ends := ok && (m.Type == tds.TMCommit || m.Type == tds.TMRollback)
	return ends && (!m.BeginNext || r.client.mayDefer(&r.analysis.want, m.Isolation))
}

// releaseForNames releases a transaction that has only read, if a new request needs a backend with its client's names.
func (r arrival) releaseForNames() error {
	c := r.client
	if !c.machine.Open() || r.msg.givenUp() || !c.state.MayChangeBackend() || !c.state.LacksForeseenValues() {
		return nil
	}
	r.analyze()
	if r.msg.complete && !c.state.LacksValuesFor(r.planned()) {
		return nil
	}
	return r.releaseTransaction()
}

// followNames simulates the choice of a backend for the request's login values. The observed session has all of them,
// so no request is refused.
func (s *Shadow) followNames(r *request) {
	c, v, cost := s.client, r.verdictSoFar(), &s.current.cost
	read := c.login.Own.Detected(r.requiredValues(v) | c.state.Presumed(v)&statement.LoginNames)
	wanted := read | c.state.NeededValues()
	switch {
	case !cost.Checkout && !c.state.MayChangeBackend():
		c.state.LearnIfUnforeseen(read)
	case cost.Checkout || wanted&^s.ownValues != 0:
		cost.Checkout, s.ownValues = true, wanted
	}
}
