package savedtables

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// The maximum sizes of responses, apart from exported rows.
const (
	keepShort   = 256 << 10
	keepCatalog = 4 << 20
)

// run is one save, restore or self-check.
type run struct {
	Conn
	ctx    context.Context
	kind   roundtrip.Kind
	prefix string   // of the names of trial tables
	trials []string // the trial tables that may exist

	disabled Features // no table may have them

	inserts    Inserts // the most that any request so far may have done
	expected   []batch // see prefetch.go
	prefetched []tds.ResultSet
}

func (c Conn) begin(ctx context.Context, kind roundtrip.Kind) *run {
	return &run{Conn: c, ctx: ctx, kind: kind}
}

// stopped returns a Failure if the context has ended.
func (r *run) stopped() error {
	switch err := r.ctx.Err(); {
	case errors.Is(err, context.DeadlineExceeded):
		return fail(TooSlow, "", "")
	case err != nil:
		return fail(Interrupted, "", "")
	}
	return nil
}

// send sends a request, and fails unless the response is complete and has no error.
func (r *run) send(typ tds.PacketType, body []byte, keep int) (tds.Response, error) {
	payload, truncated, err := r.Server.Run(r.ctx, Request{Kind: r.kind, Type: typ, Body: body, Keep: keep, Inserts: r.inserts})
	switch {
	case errors.Is(err, ErrInterrupted) && r.ctx.Err() != nil:
		return tds.Response{}, r.stopped()
	case errors.Is(err, ErrInterrupted):
		return tds.Response{}, fail(Interrupted, "", "")
	case err != nil:
		return tds.Response{}, err
	case truncated:
		return tds.Response{}, fail(TooLarge, "", "")
	}
	response, err := tds.DecodeResponse(payload, r.Format.Version, r.Format.Encryption)
	switch e := response.Error; {
	case e != nil:
		return response, &Failure{Reason: ServerError, Number: e.Number, Class: e.Class}
	case err != nil:
		return response, fail(Unreadable, "", "a response has an unknown form")
	case response.Failed:
		return response, fail(ServerError, "", "")
	}
	return response, nil
}

// query runs a batch that must return the given number of result sets.
func (r *run) query(sql string, sets, keep int) ([]tds.ResultSet, error) {
	if err := r.stopped(); err != nil {
		return nil, err
	}
	if results, ok := r.takePrefetched(batch{sql, sets}); ok {
		return results, nil
	}
	response, err := r.send(tds.PacketSQLBatch, tds.SQLBatch{Text: sql}.Append(nil, r.Format.Version), keep)
	if err == nil && len(response.Sets) != sets {
		err = fail(Unreadable, "", "a response has the wrong number of results")
	}
	return response.Sets, err
}

// exec runs a batch that returns no results.
func (r *run) exec(sql string) error {
	_, err := r.query(sql, 0, keepShort)
	return err
}

var trialNamePattern = regexp.MustCompile(`^#sluice_[0-9a-f]{16}_[0-9]+$`)

// newTrialName returns a name for a table that finish will drop. It is random, so that it is none of the client's.
func (r *run) newTrialName() string {
	if r.prefix == "" {
		var random [8]byte
		_, _ = rand.Read(random[:]) // never fails
		r.prefix = fmt.Sprintf("#sluice_%x_", random)
	}
	r.trials = append(r.trials, fmt.Sprint(r.prefix, len(r.trials)))
	return r.trials[len(r.trials)-1]
}

// NewMarkerName returns a name for a table of the caller's own. Save drops that table instead of copying it.
func NewMarkerName() string { return new(run).newTrialName() }

// finish drops the trial tables, even after an interruption, and returns the outcome of the run.
func (r *run) finish(err error) error {
	if len(r.trials) == 0 || !usable(err) {
		return err
	}
	var sql strings.Builder
	for _, name := range r.trials {
		fmt.Fprintf(&sql, "IF OBJECT_ID(%s) IS NOT NULL DROP TABLE %s\n", inTempdb(name), sqlquote.Name(name))
	}
	dropErr := r.begin(context.WithoutCancel(r.ctx), roundtrip.DropTrialTables).exec(Settings + sql.String())
	if dropErr == nil {
		return err
	}
	if !usable(dropErr) {
		return dropErr
	}
	return cmp.Or(err, dropErr) // the next save drops them
}

// usable reports whether the connection can still be used after err, which may be nil.
func usable(err error) bool {
	_, isFailure := errors.AsType[*Failure](err)
	return err == nil || isFailure
}

// inTempdb returns the literal by which metadata functions find a temporary table.
func inTempdb(name string) string { return sqlquote.Unicode("tempdb.." + sqlquote.Name(name)) }
