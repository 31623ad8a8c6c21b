package sessionpool

import (
	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/readonly"
	"sluice.internal/sluice.git/tds"
)

// A request that is canceled while it waits for a pause can leave its transaction incomplete (package unserved). An open
// transaction never waits, so an incomplete one has written nothing, and any rollback that the client sends clears the mark.
// Requests are judged by their first packet, and without stored code.

// timeoutMark returns the mark that the cancel of a paused request would now leave on its transaction, or 0.
func (p *Pool) timeoutMark(m client.Message) unserved.Mark {
	if p.incomplete.Set() || p.conn.Now().Sub(m.At) <= unserved.BlameAfter {
		return 0
	}
	step := p.stepOf(m.Header, m.Packet)
	t := unserved.Timeout{Request: p.conn.UnanalyzedRequest(), Loss: unserved.Work, Opens: p.opens(m.Header, m.Packet, step)}
	if step == unserved.Reads && !p.preparesWork(m.Header, m.Packet) {
		t.Loss = unserved.Nothing
	}
	p.mu.Lock()
	if t.Transaction == unserved.Autocommit && p.legacy.implicit {
		t.Transaction = unserved.Implicit
	}
	p.mu.Unlock()
	if !t.Marks() {
		return 0
	}
	return unserved.Canceled.With(unserved.Restartable, t.Transaction != unserved.Implicit)
}

// markCanceled applies the result of timeoutMark.
func (p *Pool) markCanceled(m unserved.Mark) {
	if m.Set() {
		p.setIncomplete(m)
		p.conn.LogIncomplete(unserved.Canceled)
	}
}

// checkMark returns the error for a request that would continue an incomplete transaction, or nil. resets means that the
// client has sent a reset with this request. A reset that is left over from the skipped request precedes the transaction.
func (p *Pool) checkMark(m client.Message, resets bool) *refusal.Error {
	if !p.incomplete.Set() {
		return nil
	}
	step := p.stepOf(m.Header, m.Packet)
	runs, clears := p.incomplete.Admits(step, step == unserved.Begins && p.conn.Transaction() != client.NoTransaction)
	switch {
	case clears, resets:
		p.setIncomplete(0)
	case !runs:
		return p.conn.IncompleteError(p.incomplete)
	}
	return nil
}

// stepOf classifies the request that begins with the packet.
func (p *Pool) stepOf(h tds.Header, packet []byte) unserved.Step {
	version, payload := p.format.Version, packet[tds.HeaderSize:h.Length]
	headers, err := tds.DecodeAllHeaders(payload, version)
	if err != nil || !h.EOM() {
		return unserved.Continues
	}
	judge, text := statement.Judge{Version: version}, payload[headers.Size:]
	switch h.Type {
	case tds.PacketTransMgr:
		if m, err := tds.DecodeTransMgr(payload, version); err == nil {
			return unserved.StepOfManager(&m)
		}
	case tds.PacketSQLBatch:
		if p.onlyReads(text) {
			return unserved.Reads
		}
		return unserved.StepOfText(statement.ReadRestart(text), p.onlyReads)
	case tds.PacketRPC:
		rpc, err := prepared.Inspect(payload, true, version)
		if err != nil {
			break
		}
		if unserved.ExecutesNothing(&rpc) || isPlainRead(judge.RPC(text, true, statement.Settings{})) {
			return unserved.Reads
		}
		return unserved.StepOfText(statement.ReadRestart(unserved.OnlyText(&rpc)), p.onlyReads)
	}
	return unserved.Continues
}

// opens reports whether the request that begins with the packet would leave a transaction open.
func (p *Pool) opens(h tds.Header, packet []byte, step unserved.Step) bool {
	payload := packet[tds.HeaderSize:h.Length]
	headers, err := tds.DecodeAllHeaders(payload, p.format.Version)
	if err != nil || h.Type != tds.PacketSQLBatch {
		return step == unserved.Begins
	}
	v := statement.Judge{Version: p.format.Version}.Batch(payload[headers.Size:], h.EOM(), statement.Settings{})
	return v.BeginsWithoutCommit()
}

// preparesWork is unserved.PreparesWork for a request of one packet.
func (p *Pool) preparesWork(h tds.Header, packet []byte) bool {
	if h.Type != tds.PacketRPC {
		return false
	}
	rpc, err := prepared.Inspect(packet[tds.HeaderSize:h.Length], true, p.format.Version)
	return err != nil || unserved.PreparesWork(&rpc, p.onlyReads)
}

func (p *Pool) onlyReads(utf16 []byte) bool {
	return isPlainRead(statement.Judge{Version: p.format.Version}.Batch(utf16, true, statement.Settings{}))
}

func isPlainRead(v statement.Verdict) bool { return v.Obstacle() == readonly.None }

func (p *Pool) setIncomplete(m unserved.Mark) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.incomplete = m
}

// Incomplete implements client.Service.
func (p *Pool) Incomplete() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.incomplete.Set()
}
