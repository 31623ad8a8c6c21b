package unserved

import (
	"encoding/binary"

	"sluice.internal/sluice.git/tds"
)

// RollbackFor returns the body of the rollback that replaces a commit with nothing to store, with any BEGIN that is chained
// to it. The body follows the commit's ALL_HEADERS, in a request of the same type.
func RollbackFor(typ tds.PacketType, commit tds.TransMgr, v tds.Version) []byte {
	if typ != tds.PacketTransMgr {
		text := "IF @@TRANCOUNT > 0 ROLLBACK"
		if commit.BeginNext {
			text += " BEGIN TRANSACTION"
		}
		return tds.AppendUTF16(nil, text)
	}
	commit.Type, commit.Name = tds.TMRollback, "" // a commit ignores its name
	payload := commit.Append(nil, v)
	headers, _ := tds.DecodeAllHeaders(payload, v) // Append has written valid headers
	return payload[headers.Size:]
}

// ReportCommit rewrites the response to that rollback in place, so that it is the response to a commit.
func ReportCommit(tokens []byte, v tds.Version) {
	const commandOffset = 2 // CurCmd follows Status (MS-TDS 2.2.7.6)
	for len(tokens) > 0 {
		token, body, rest, err := tds.NextToken(tokens, v)
		switch {
		case err != nil:
			return
		case token == tds.TokenEnvChange && len(body) > 0 && tds.EnvType(body[0]) == tds.EnvRollbackTransaction:
			body[0] = byte(tds.EnvCommitTransaction)
		case token == tds.TokenDone && binary.LittleEndian.Uint16(body[commandOffset:]) == tds.CurCmdAbort:
			binary.LittleEndian.PutUint16(body[commandOffset:], tds.CurCmdCommit)
		}
		tokens = rest
	}
}
