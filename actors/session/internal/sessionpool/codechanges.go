package sessionpool

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

// changeWatch reports a client's DDL to the bucket's cache of stored code, on which other clients rely.
// It reports once when the response ends, and again when the transaction ends.
type changeWatch struct {
	// partialScan is the scanner's state in the middle of a request, else nil. The goroutine that reads
	// the client owns it.
	partialScan *ddlScanner
	pending     atomic.Pointer[changes]
}

// changes lists a client's DDL changes that are not complete yet. It is allocated at the client's
// first DDL.
type changes struct {
	mu        sync.Mutex
	databases storedcode.ChangeSet
	running   bool // a request with DDL has not been answered
}

// scanRequest scans whole packets of a request, before they are sent.
func (w *changeWatch) scanRequest(c *client.Conn, packets []byte) {
	if to := c.Bucket().CodeChanges; to == nil || !to.Wanted.Load() {
		return
	}
	words, first := ddlScanner{}, w.partialScan == nil
	if w.partialScan != nil {
		words = *w.partialScan
	}
	for len(packets) >= tds.HeaderSize {
		n, last := int(binary.BigEndian.Uint16(packets[2:])), tds.Status(packets[1])&tds.StatusEOM != 0
		found := words.scan(packets[tds.HeaderSize:n])
		if last && words.end() || found {
			var v statement.Verdict
			if first && last {
				v = analyzeDDL(packets[:n], c.Version())
			}
			w.begin(changesOf(&v, cmp.Or(c.Pass.CurrentDatabase(), storedcode.AnyDatabase), words.databases))
		}
		if last {
			words = ddlScanner{}
		}
		packets, first = packets[n:], last
	}
	w.partialScan = nil
	if !first {
		w.partialScan = new(words)
	}
}

// changesOf returns the changes of a request in which the scanner has found DDL. v is the zero Verdict if the
// request was not analyzed.
func changesOf(v *statement.Verdict, current string, wholeDatabases bool) (all storedcode.ChangeSet) {
	names := v.ChangedDatabases()
	if len(names) > 0 && !wholeDatabases && v.Harmless() && v.Effects&statement.Unseen == 0 { // the analysis covers every statement that runs
		if _, named := v.ChangedObjects(); named {
			return storedcode.ChangesOf(v, current, false)
		}
	}
	others := slices.DeleteFunc(names, func(name string) bool { return name == "" })
	if wholeDatabases && len(others) == 0 {
		others = []string{storedcode.AnyDatabase}
	}
	for _, name := range append(others, current) {
		all.Add(storedcode.Change{Database: name})
	}
	return all
}

// analyzeDDL analyzes a single-packet request.
func analyzeDDL(packet []byte, version tds.Version) statement.Verdict {
	payload := packet[tds.HeaderSize:]
	headers, err := tds.DecodeAllHeaders(payload, version)
	if err != nil {
		return statement.Verdict{}
	}
	j := statement.Judge{Code: statement.Unread{}}
	analyze := j.Batch
	if tds.PacketType(packet[0]) == tds.PacketRPC {
		analyze = j.RPC
	}
	return analyze(payload[headers.Size:], true, statement.Settings{})
}

// begin records a request that may change databases.
func (w *changeWatch) begin(all storedcode.ChangeSet) {
	w.pending.CompareAndSwap(nil, new(changes))
	p := w.pending.Load()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running = true
	for _, change := range all {
		p.databases.Add(change)
	}
}

// recordDatabase is called when the server reports a switch to another database. If a request with
// DDL is running, that database counts as changed too.
func (w *changeWatch) recordDatabase(database string) {
	if p := w.pending.Load(); p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.running {
			p.databases.Add(storedcode.Change{Database: database})
		}
	}
}

// responseEnd describes a complete response.
type responseEnd struct {
	last       bool // no other request is outstanding
	changed    bool // the server announced that a transaction began or ended
	ended      bool // a COMMIT or ROLLBACK ran, perhaps a nested one
	rolledBack bool // some of the transaction may have been undone
	implicit   bool // in TDS 7.1, DDL may have begun an implicit transaction, which no token shows
}

// onResponseEnd tells the cache of stored code about the client's DDL, before the client gets the
// end of a response. DDL in an open transaction is remembered, and reported again when the
// transaction ends.
func (w *changeWatch) onResponseEnd(c *client.Conn, e responseEnd) {
	p := w.pending.Load()
	if p == nil {
		return
	}
	open := c.Transaction() != client.NoTransaction || e.implicit && !e.ended
	p.mu.Lock()
	if e.rolledBack {
		p.databases = p.databases.Undone()
	}
	databases, ran := p.databases, p.running
	p.running = ran && !e.last
	if !p.running && (!open || e.changed && !ran) {
		p.databases = nil
	}
	p.mu.Unlock()
	if len(databases) > 0 && (ran || e.changed || e.ended || !open) {
		databases.Announce(c.Bucket().CodeChanges.Changed)
	}
}

// close is called when the client has gone, perhaps during a request or a transaction.
func (w *changeWatch) close(c *client.Conn) {
	p := w.pending.Load()
	if p == nil {
		return
	}
	p.mu.Lock()
	databases := p.databases
	p.databases = nil
	p.mu.Unlock()
	if len(databases) > 0 {
		databases.Abandon(c.Bucket().CodeChanges.Changed)
	}
}
