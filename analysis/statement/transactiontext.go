package statement

import (
	"encoding/binary"
	"strings"

	"sluice.internal/sluice.git/tds"
)

// maxTransactionText is the longest text that is read as a TransactionText, in bytes.
const maxTransactionText = 200

// TransactionText is a batch that only begins or ends a transaction,
// represented as the equivalent transaction manager request.
type TransactionText struct {
	tds.TransMgr
	Guarded bool // the batch ends a transaction only if one is open
	First   int  // with BeginNext, the length in bytes of the part that ends the first transaction
}

// ReadTransactionText parses a batch that only begins or ends a transaction. Drivers that
// do not use transaction manager requests send these texts when autocommit is off. It
// rejects texts with names or comments, which no driver sends.
func ReadTransactionText(utf16 []byte) (m TransactionText, ok bool) {
	if len(utf16) > maxTransactionText || len(utf16)%2 != 0 {
		return m, false
	}
	var ascii [maxTransactionText / 2]byte
	n := len(utf16) / 2
	for i := range n {
		switch c := binary.LittleEndian.Uint16(utf16[2*i:]); {
		case tds.IsSpace(c):
			ascii[i] = ' '
		case c >= 0x80:
			return m, false
		default:
			ascii[i] = byte(c)
		}
	}
	text := strings.ToLower(string(ascii[:n]))
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || r == ';' })
	take := func(all ...string) bool {
		if len(words) < len(all) {
			return false
		}
		for i, w := range all {
			if words[i] != w {
				return false
			}
		}
		words = words[len(all):]
		return true
	}
	begins := func() bool { return take("begin", "tran") || take("begin", "transaction") }
	if begins() {
		m.Type = tds.TMBegin
		return m, len(words) == 0
	}
	m.Guarded = take("if", "@@trancount", ">", "0")
	switch {
	case take("commit"):
		m.Type = tds.TMCommit
	case take("rollback"):
		m.Type = tds.TMRollback
	default:
		return m, false
	}
	_ = take("tran") || take("transaction") || take("work")
	if len(words) == 0 {
		return m, true
	}
	m.BeginNext, m.First = begins(), 2*strings.LastIndex(text, "begin")
	return m, m.BeginNext && len(words) == 0
}
