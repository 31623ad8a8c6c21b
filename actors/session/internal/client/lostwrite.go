package client

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/internal/usage"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/loglimit"
	"sluice.internal/sluice.git/tds"
)

// This file logs each write that a client may have lost, so that an operator can name its user. The runbook lists
// these lines by their message.

// The values of the field "outcome".
const (
	writeSkipped    = "skipped"     // the request has not run
	writeRolledBack = "rolled_back" // the transaction that had the write has ended without a commit
	writeUnknown    = "unknown"     // the write may be stored, or there may have been none
)

const (
	// usualLosses is how many lines a client logs before it counts as a loglimit.Frequent source.
	usualLosses = 10
	// maxLoggedTables limits the names in a line.
	maxLoggedTables = 64
	// moreTables ends a list of tables that may be incomplete.
	moreTables = "..."
)

// lostWrite is one line. It is zero if nothing was lost.
type lostWrite struct {
	outcome string
	tables  []string // or procedures
}

func (c *Conn) logLostWrite(w lostWrite, reason string) {
	if w.outcome == "" {
		return
	}
	from := loglimit.Frequent
	if c.Usage.CountLoss() <= usualLosses {
		from = loglimit.Rare
	}
	tables := slices.Compact(slices.Sorted(slices.Values(w.tables)))
	if len(tables) == 0 || len(tables) > maxLoggedTables || slices.Contains(tables, moreTables) {
		tables = slices.DeleteFunc(tables, func(name string) bool { return name == moreTables })
		tables = append(tables[:min(len(tables), maxLoggedTables)], moreTables)
	}
	h := c.loadHandshake()
	loglimit.Record(c.host.Log, from, "lost write", "host", h.host, "user", h.user, "table", strings.Join(tables, ","),
		"outcome", w.outcome, "database", h.database, "app", h.app, "bucket", c.bucketID(), "id", c.owner.ID(), "client", c.Address().String(),
		"reason", fmt.Sprintf("%.300s", reason))
}

// logSkip logs a skipped request if it was to write or to commit writes, or if it has aborted a transaction with writes.
func (c *Conn) logSkip(s *unserved.Skip) {
	w := lostWrite{writeSkipped, s.Tables}
	switch {
	case s.HasWritten && s.XactAbort && s.Err == nil && !s.StaysOpen:
		w = lostWrite{writeRolledBack, slices.Concat(s.Tables, c.uncommittedTables())}
	case s.HasWritten && s.Commits:
		w.tables = slices.Concat(s.Tables, c.uncommittedTables())
	case s.RanInPart:
		w.outcome = writeUnknown
	case !s.Writes && !s.PreparesWrite:
		return
	}
	reason := "the client canceled the request after it had waited in Sluice"
	if s.Err != nil {
		reason = s.Err.Error()
	}
	c.logLostWrite(w, reason)
}

// LogTimeoutOnServer logs a write that its client has canceled while it ran on the server, or was set aside. An
// early cancel is no timeout: drivers send one to discard results.
func (c *Conn) LogTimeoutOnServer() {
	text, sent, unanswered := c.Usage.Unanswered()
	outcome, reason := writeUnknown, "the client canceled the request while it ran on the server"
	switch {
	case !unanswered:
		return
	case c.Usage.SentAt() < 0:
		outcome, reason = writeSkipped, "the client canceled the request while it was set aside for a lock"
	case !sent || c.Usage.SinceSent() <= unserved.BlameAfter:
		return
	}
	if tables, writes := c.unansweredTables(text); writes {
		c.logLostWrite(lostWrite{outcome, tables}, reason)
	}
}

// uncommittedTables returns what the open transaction may have written. Only transaction pooling records that.
func (c *Conn) uncommittedTables() (tables []string) {
	if !c.tran.wrote() {
		return nil
	}
	tables, _ = notedTables(&c.Usage)
	return tables
}

// notedTables parses the texts of Usage.NoteWrite. lasting means that they may write more than #tables.
func notedTables(m *usage.Meter) (tables []string, lasting bool) {
	texts, partial := m.Writes()
	for _, text := range texts {
		a := statement.ReadAccess(text)
		tables, lasting = append(tables, a.Written...), lasting || !a.OnlyScratch
	}
	if partial {
		return append(tables, moreTables), true
	}
	return tables, lasting
}

// BeginLongWrite precedes the calls of Usage.NoteWrite for a request that has yet to run.
func (c *Conn) BeginLongWrite() {
	if !c.tran.wrote() {
		c.Usage.ClearWrites()
	}
	c.Usage.ExpectWrites()
}

func accessOf(text string) statement.Access { return statement.ReadAccess(tds.AppendUTF16(nil, text)) }

// uncommittedWrite describes what a rollback of the open transaction loses. The caller must hold mu.
func (c *Conn) uncommittedWrite() lostWrite {
	switch {
	case c.tran.wrote():
		return lostWrite{writeRolledBack, c.uncommittedTables()}
	case c.tran.state() == OpenTransaction && !c.traits.LeasesPerRequest:
		return lostWrite{writeUnknown, accessOf(c.Usage.LastText()).Written}
	}
	return lostWrite{}
}

// writeLostByClose describes what the client loses if its session ends with err. A client that leaves by itself counts
// only if its request was still waiting in the node. The caller must hold mu.
func (c *Conn) writeLostByClose(err error) lostWrite {
	text, sent, unanswered := c.Usage.Unanswered()
	if lost, ok := errors.AsType[*LostError](err); (err == nil || ok && lost.Side == "client") && (!unanswered || sent) {
		return lostWrite{}
	}
	if errors.Is(err, ErrDeparted) || c.traits.Console {
		return lostWrite{}
	}
	w := c.uncommittedWrite()
	if !unanswered {
		return w
	}
	if tables, writes := c.unansweredTables(text); writes {
		w.tables = append(w.tables, tables...)
		if w.outcome == "" {
			w.outcome = writeSkipped
		}
	}
	if sent && w.outcome != "" { // the request may have committed
		w.outcome = writeUnknown
	}
	return w
}

// unansweredTables returns what the last request may write. text is its recorded statement.
func (c *Conn) unansweredTables(text string) (tables []string, writes bool) {
	if c.Usage.HasWritesOfLast() {
		return notedTables(&c.Usage)
	}
	a := accessOf(text)
	return a.Written, !a.OnlyScratch
}

func closeReason(err error) string {
	if err == nil {
		return "the client disconnected while the request waited in Sluice"
	}
	return err.Error()
}
