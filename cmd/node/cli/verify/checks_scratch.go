package verify

import (
	"errors"
	"io"
	"slices"

	"sluice.internal/sluice.git/internal/netio/neterr"
	"sluice.internal/sluice.git/tds"
)

// errTranCount is raised when a procedure returns with a different @@TRANCOUNT than it began with.
const errTranCount = 266

// scratchChecks returns the checks that need permanent objects.
func scratchChecks() []check {
	table := newTable()
	insert := "INSERT " + table.name + " (n) VALUES (1)"
	identityOn, insertIdentity := "SET IDENTITY_INSERT "+table.name+" ON", "INSERT "+table.name+" (id) VALUES (1)"
	sets, creates, begins := newProcedure(setOptions+" "+setLevel), newProcedure(createTemp), newProcedure("BEGIN TRAN")
	user := newObject("USER", "WITHOUT LOGIN")
	run := func(sql string) func(*probe) response { return func(p *probe) response { return p.batch(sql) } }

	resetIdentityInsert := clearedByResetCheck("reset-identity-insert", "IDENTITY_INSERT", "", "")
	resetIdentityInsert.run = func(p *probe) {
		p.setup(p.batch(identityOn))
		p.setup(p.batch(insertIdentity))
		p.require(len(p.reset(insertIdentity).errors) > 0, "an explicit identity value is still accepted after the reset")
	}
	scopeIdentityInsert := scopeCheck("scope-rpc-identity-insert", "IDENTITY_INSERT ends with an sp_executesql RPC", "", nil)
	scopeIdentityInsert.run = func(p *probe) {
		p.setup(p.executeSQL(identityOn + " " + insertIdentity))
		p.require(len(p.batch(insertIdentity).errors) > 0, "an explicit identity value is still accepted after the request")
	}
	checks := []check{
		resetIdentityInsert.needs(table),
		check{
			id: "reset-impersonation", title: "A reset under EXECUTE AS is refused or ends the impersonation",
			consequence: "The next client of the same login can run as the impersonated user.", remedy: noSharing,
			run: func(p *probe) {
				before := p.change("EXECUTE AS USER = '"+user.name+"'", readUser)
				if r, refused := p.tryReset(func() response { return p.reset(readUser) }); !refused {
					p.expect("after the reset", r, before)
					p.decide(Passed, "the reset ends the impersonation")
				}
			},
		}.needs(user),
		// This check can write to the server's error log, so it runs only if the user has allowed
		// permanent effects by naming a scratch database.
		check{
			id: "reset-cancelled", title: "A reset that a cancel interrupts is complete if it is acknowledged",
			consequence: "The next client of the same login can inherit session state if it cancels its first request.", remedy: noSharing,
			run: func(p *probe) {
				query := tempExists + " " + readOptions
				before := p.change(createTemp+" "+setOptions, query)
				if r, refused := p.tryReset(func() response { return p.cancelWith(tds.StatusReset) }); !refused {
					acknowledged := r.announced(tds.EnvResetConnection)
					if acknowledged {
						p.expect("after the reset", p.batch(query), before)
					}
					p.passWithDetail(acknowledged, "the reset is acknowledged", "the reset is not acknowledged")
				}
			},
		}.needs(table),
		scopeIdentityInsert.needs(table),
		scopeCheck("scope-procedure-set", "SET ends with a procedure", readOptions+" "+readLevel, run("EXEC "+sets.name)).needs(sets),
		scopeCheck("scope-procedure-temp-table", "A temporary table ends with a procedure", tempExists, run("EXEC "+creates.name)).needs(creates),
		scopeCheck("scope-trigger-set", "SET ends with a trigger", readOptions, run(insert)).needs(table, newTrigger(table, setOptions)),
		plainReadCheck("read-transaction-table", "a permanent table", func(p *probe) { checkPlainRead(p, table) }).needs(table),
		transactionCheck("transaction-procedure", "A transaction that a procedure leaves open is announced", "EXEC "+begins.name, "ROLLBACK").needs(begins),
		transactionCheck("transaction-trigger", "A rollback by a trigger is announced", "BEGIN TRAN", insert).needs(table, newTrigger(table, "ROLLBACK")),
	}
	return append(checks, scratchInspectionChecks()...)
}

func (c check) needs(objects ...object) check {
	c.objects = objects
	return c
}

// tryReset calls send, which sends a reset that the server may refuse. If the server closes the
// connection or raises a fatal error, tryReset marks the check as passed: no state can reach another
// client. refused is true in that case, and also if an earlier step has already ended the check.
func (p *probe) tryReset(send func() response) (r response, refused bool) {
	const fatal = 20 // the lowest severity of a fatal error
	if p.hasOutcome() {
		return r, true // the setup failed
	}
	r = send()
	closed := errors.Is(p.err, io.EOF) || errors.Is(p.err, io.ErrUnexpectedEOF) || neterr.IsReset(p.err)
	if !closed && !slices.ContainsFunc(r.errors, func(e *tds.ServerError) bool { return e.Class >= fatal }) {
		return r, false
	}
	p.status, p.detail = Passed, "the server refuses the reset and closes the connection"
	return r, true
}
