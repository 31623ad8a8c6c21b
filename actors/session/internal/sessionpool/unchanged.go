package sessionpool

import (
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// While a request runs, the state of its transaction is a conservative estimate. After the
// response, the state is the one that the server announced, or else the state before the request.

// priorState is the transaction state to return to after a request, if the server announces no
// begin or end of a transaction.
type priorState struct {
	state client.Transaction
	known bool
}

// priorStateOf returns the priorState of a request, given the last recorded state.
func priorStateOf(h tds.Header, payload []byte, v tds.Version, last client.Transaction) priorState {
	if h.Type == tds.PacketBulkLoad || !v.AtLeast(tds.V72) || h.Status&(tds.StatusReset|tds.StatusResetSkipTran) != 0 {
		return priorState{}
	}
	switch headers, err := tds.DecodeAllHeaders(payload, v); {
	case err != nil:
		return priorState{}
	case headers.Transaction == 0:
		return priorState{client.NoTransaction, true}
	case last == client.EmptyTransaction && h.EOM() && isTypeInfoQuery(h.Type, payload, headers.Size, v):
		return priorState{client.EmptyTransaction, true}
	}
	return priorState{client.OpenTransaction, true}
}

// isTypeInfoQuery reports whether a request is a driver's query for type information.
func isTypeInfoQuery(typ tds.PacketType, payload []byte, headers int, v tds.Version) bool {
	if typ != tds.PacketRPC {
		return typ == tds.PacketSQLBatch && statement.OnlyDescribesServer(payload[headers:])
	}
	rpc, err := prepared.Inspect(payload, true, v)
	return err == nil && rpc.Len() == 1 && statement.OnlyDescribesServer(rpc.First.Name)
}
