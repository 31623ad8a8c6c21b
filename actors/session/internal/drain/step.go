package drain

import (
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// Step classifies a request for the drain: it only begins a transaction, only ends one, or does
// something else.
type Step uint8

const (
	stepOther Step = iota
	stepEnd        // ends a transaction, and may begin the next, as drivers do with autocommit off
	stepBegin
)

// StepOf determines a request's Step from its first packet.
func StepOf(h tds.Header, packet []byte, v tds.Version, beginsByText bool) Step {
	var m tds.TransMgr
	payload, ok := packet[tds.HeaderSize:], false
	switch {
	case h.Type == tds.PacketTransMgr:
		var err error
		m, err = tds.DecodeTransMgr(payload, v)
		ok = err == nil
	case h.Type == tds.PacketSQLBatch && beginsByText:
		if headers, err := tds.DecodeAllHeaders(payload, v); err == nil {
			var text statement.TransactionText
			text, ok = statement.ReadTransactionText(payload[headers.Size:])
			m = text.TransMgr
		}
	}
	switch {
	case !ok:
		return stepOther
	case m.Type == tds.TMBegin:
		return stepBegin
	}
	return stepEnd
}
