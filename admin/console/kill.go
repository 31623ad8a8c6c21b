package console

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
)

func (o *operator) kill(st parsedStatement) (status.Table, *refusal.Error) {
	switch {
	case st.killsBlocker():
		return o.killBlocker(st)
	case len(st.where) == 0:
		return o.killIDs(st.args)
	case len(st.args) > 0:
		return status.Table{}, badCommand("KILL takes either client ids or WHERE")
	}
	if _, ok := st.where.Value("spid"); ok {
		if st.where, ok = o.restrictToOneServer(st.where); !ok {
			return status.Table{}, badCommand("each server has its own SPIDs: add AND bucket = '...'")
		}
	}
	_, byID := st.where.Value("client")
	ended := o.status.Sessions.TerminateAll(func(c session.Info) bool { return (byID || !c.Console) && st.where.MatchesClient(c) })
	// Validate the bucket's name only if no client matched, because a removed bucket may still have clients.
	if id, named := st.where.Value("bucket"); named && ended == 0 {
		if _, err := o.bucket(token{text: id}); err != nil {
			return status.Table{}, err
		}
	}
	return killedTable(int64(ended)), nil
}

func (st parsedStatement) killsBlocker() bool {
	return st.verb == "KILL" && len(st.args) > 0 && st.args[0].is("BLOCKER")
}

func (o *operator) killBlocker(st parsedStatement) (status.Table, *refusal.Error) {
	ticket, valid := blocking.ParseTicket(st.args[len(st.args)-1].text)
	if !valid || len(st.args) != 2 || len(st.where) > 0 {
		return status.Table{}, badCommand(killBlockerUsage)
	}
	return killedBlockerTable(o.status.Sessions.TerminateInactive(actor.ID(ticket.Client), ticket.InactiveSince, refusal.Killed)), nil
}

const killBlockerUsage = "KILL BLOCKER takes a ticket, and with FLEET its node; copy the whole command from sluice status or SHOW BLOCKERS"

func killedBlockerTable(killed bool) status.Table {
	if killed {
		return killedTable(1)
	}
	t := status.NewTable("clients:i", "result")
	t.Add(0, "clients killed: 0; the client has continued, has left or is on another node. "+
		"If it keeps sending requests and SHOW BLOCKERS still names it, kill it by the client and client_node in that row: "+
		"FLEET KILL WHERE node = '...' AND client = ...")
	return t
}

func killedTable(ended int64) status.Table {
	t := status.NewTable("clients:i", "result")
	t.Add(ended, fmt.Sprintf("clients killed: %d", ended))
	return t
}

// restrictToOneServer returns a version of f that selects the clients of only one server. A filter by
// SPID needs this, because two servers can use the same SPID.
//
// f is returned unchanged if it names a bucket or a client, or if there is only one server. Otherwise
// f must name a database that exactly one bucket lists, and that bucket is added to the filter. In all
// other cases ok is false.
func (o *operator) restrictToOneServer(f status.Filter) (_ status.Filter, ok bool) {
	all := o.status.Buckets()
	if slices.ContainsFunc(f, func(t status.Term) bool { return t.Key == "bucket" || t.Key == "client" }) ||
		!slices.ContainsFunc(all, func(b status.Bucket) bool { return !strings.EqualFold(b.Address, all[0].Address) }) {
		return f, true
	}
	database, named := f.Value("database")
	var listing status.Filter
	for _, b := range o.status.Config().EffectiveBuckets() {
		if slices.ContainsFunc(b.Databases, func(name string) bool { return configs.FoldName(name) == configs.FoldName(database) }) {
			listing = append(listing, status.Term{Key: "bucket", Value: b.ID})
		}
	}
	return append(listing, f...), named && len(listing) == 1
}

func (o *operator) killIDs(args []token) (status.Table, *refusal.Error) {
	if len(args) == 0 {
		return status.Table{}, badCommand("KILL requires a client id or WHERE; SHOW CLIENTS lists the ids")
	}
	var ids []actor.ID
	for _, a := range args { // validate all ids first, so that no client is disconnected if one is invalid
		id, err := strconv.ParseUint(a.text, 10, 64)
		if err != nil {
			return status.Table{}, badCommand("unknown client %s", a.text)
		}
		if id <= math.MaxInt16 {
			return status.Table{}, badCommand("unknown client %d; if that is a SPID, use KILL WHERE spid = %[1]d AND bucket = '...'", id)
		}
		ids = append(ids, actor.ID(id))
	}
	var ended, unknown []string
	for i, id := range ids {
		if o.status.Sessions.Terminate(id) {
			ended = append(ended, args[i].text)
		} else {
			unknown = append(unknown, args[i].text)
		}
	}
	switch {
	case len(ended) == 0 && !o.remote && !o.status.Fleet.Alone():
		return status.Table{}, badCommand("unknown client %s on node %s; for a client of another node, use FLEET KILL WHERE node = '...' AND client = %s",
			strings.Join(unknown, ", "), o.status.Name(), unknown[0])
	case len(ended) == 0:
		return status.Table{}, badCommand("unknown client %s", strings.Join(unknown, ", "))
	}
	return killedIDsTable(ended, unknown), nil
}

func killedIDsTable(ended, unknown []string) status.Table {
	switch {
	case len(ended) == 1 && len(unknown) == 0:
		return textResult("client " + ended[0] + " killed")
	case len(unknown) == 0:
		return textResult(fmt.Sprintf("%d clients killed", len(ended)))
	}
	return textResult(fmt.Sprintf("%d clients killed; unknown client %s", len(ended), strings.Join(unknown, ", ")))
}
