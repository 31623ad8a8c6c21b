package sessionpool

import (
	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/readonly"
	"sluice.internal/sluice.git/tds"
)

// This file judges a request for incomplete.go, by its first packet and without stored code.

// bodyOf returns the first packet's payload after ALL_HEADERS, or nil.
func (p *Pool) bodyOf(m client.Message) []byte {
	payload := m.Packet[tds.HeaderSize:m.Header.Length]
	headers, err := tds.DecodeAllHeaders(payload, p.format.Version)
	if err != nil {
		return nil
	}
	return payload[headers.Size:]
}

// verdictOf analyzes the first packet of a batch or an RPC.
func (p *Pool) verdictOf(m client.Message) statement.Verdict {
	judge := statement.Judge{Version: p.format.Version}
	switch m.Header.Type {
	case tds.PacketSQLBatch:
		return judge.Batch(p.bodyOf(m), m.Header.EOM(), statement.Settings{})
	case tds.PacketRPC:
		return judge.RPC(p.bodyOf(m), m.Header.EOM(), statement.Settings{})
	}
	return statement.Verdict{}
}

// loneControl parses a request that only begins or ends a transaction, or sets a savepoint.
func (p *Pool) loneControl(m client.Message) (t statement.TransactionText, ok bool) {
	switch {
	case !m.Header.EOM() || m.Header.Status&tds.StatusIgnore != 0:
	case m.Header.Type == tds.PacketSQLBatch:
		return statement.ReadTransactionBatch(p.bodyOf(m))
	case m.Header.Type == tds.PacketTransMgr:
		manager, err := tds.DecodeTransMgr(m.Packet[tds.HeaderSize:m.Header.Length], p.format.Version)
		return statement.TransactionText{TransMgr: manager}, err == nil
	}
	return t, false
}

// mayWrite reports whether the request may do more than read, set options, or only begin or end a transaction.
func (p *Pool) mayWrite(m client.Message) bool {
	_, onlyControl := p.loneControl(m)
	return !onlyControl && (p.stepOf(m.Header, m.Packet) != unserved.Reads || p.preparesWork(m.Header, m.Packet))
}

// mayControl reports whether a request with verdict v may have a BEGIN, COMMIT or ROLLBACK of its own.
func (p *Pool) mayControl(m client.Message, v *statement.Verdict) bool {
	switch {
	case !m.Header.EOM(), v.TransactionControl() != 0:
		return true
	case m.Header.Type == tds.PacketRPC: // the text of an earlier prepare call is unknown
		rpc, err := prepared.Inspect(m.Packet[tds.HeaderSize:m.Header.Length], true, p.format.Version)
		return err != nil || rpc.Len() != 1 || rpc.First.Proc == tds.ProcExecute
	}
	return m.Header.Type != tds.PacketSQLBatch
}

// optionChange returns what a timeout of the request would do to the options that it sets. The client's options are
// unknown, so a batch that sets their defaults counts as a change.
func (p *Pool) optionChange(m client.Message) unserved.OptionChange {
	if h := m.Header; h.Type != tds.PacketSQLBatch || !h.EOM() || h.Status&tds.StatusIgnore != 0 || !statement.OnlySetsOptions(p.bodyOf(m)) {
		return unserved.NoChange
	}
	v, current := p.verdictOf(m), statement.Settings{}.WithDatabase(p.conn.Pass.CurrentDatabase())
	if unserved.OptionChangeOf(p.bodyOf(m), &v, current, false) == unserved.Closes {
		return unserved.Closes
	}
	return unserved.Applies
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
		if unserved.ExecutesNothing(&rpc) || readsOrLocks(judge.RPC(text, true, statement.Settings{})) {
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
	return readsOrLocks(statement.Judge{Version: p.format.Version}.Batch(utf16, true, statement.Settings{}))
}

func readsOrLocks(v statement.Verdict) bool {
	footprint, _ := v.Footprint()
	return v.ReadsOrLocks() && !footprint.Has(readonly.Calls)
}
