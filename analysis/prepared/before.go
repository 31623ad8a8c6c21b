package prepared

import (
	"encoding/binary"
	"fmt"

	"sluice.internal/sluice.git/tds"
)

// maxFreedPerBefore is the maximum number of evicted handles that the message from Plan.Before frees.
const maxFreedPerBefore = 8

// maxSavedTokenBytes limits the bytes of tokens kept from the response to the Plan.Before message.
const maxSavedTokenBytes = 64 << 10

// buildBefore builds the message that Plan.Before returns. The message prepares each statement that
// the connection lacks. Outside a transaction, it also frees some evicted handles. Inside one it
// frees none, because a failed sp_unprepare could end the transaction.
func (p *Plan) buildBefore(transaction uint64) {
	b := tds.AppendAllHeaders(nil, transaction, p.version)
	for i, m := range p.missing {
		b = appendPrepare(appendSeparator(b, i == 0, p.version), m.key, p.version)
	}
	if transaction == 0 {
		p.freed = p.cache.takeHandlesToFree(maxFreedPerBefore)
		b = appendUnprepares(appendSeparator(b, len(p.freed) == 0, p.version), p.freed, p.version)
	}
	p.before = b
}

// Before returns the payload of an RPC message to run before the client's request, or nil if none
// is needed. The message prepares the statements that the connection lacks. If the connection needs
// a reset, send the reset with this message; Cache.Forget must already have been called.
func (p *Plan) Before() []byte { return p.before }

// BeforeToken handles a token of the response to the Before message, as a tds.Handler receives it.
func (p *Plan) BeforeToken(t tds.Token, body []byte) error {
	switch t {
	case tds.TokenReturnValue:
		rv, err := tds.DecodeReturnValue(body, p.version, p.encrypted)
		if err != nil {
			return err
		}
		if n, ok := rv.Int(); ok && p.beforeCallsDone < len(p.missing) {
			p.missing[p.beforeCallsDone].serverHandle, p.missing[p.beforeCallsDone].hasHandle = n, true
		}
	case tds.TokenDoneProc:
		p.beforeCallsDone++
	case tds.TokenError:
		p.saveToken(t, body)
	case tds.TokenEnvChange:
		if len(body) > 0 && isTransactionChange(tds.EnvType(body[0])) {
			p.transactionChanged = true
			p.saveToken(t, body)
		}
	}
	return nil
}

func isTransactionChange(t tds.EnvType) bool {
	switch t {
	case tds.EnvBeginTransaction, tds.EnvCommitTransaction, tds.EnvRollbackTransaction,
		tds.EnvEnlistDTC, tds.EnvDefectDTC, tds.EnvTransactionEnded:
		return true
	}
	return false
}

// saveToken saves a token for a possible error response. The token must have a 16-bit length field.
func (p *Plan) saveToken(t tds.Token, body []byte) {
	if len(p.beforeTokens)+len(body) > maxSavedTokenBytes || len(body) > 0xFFFF {
		return
	}
	p.beforeTokens = binary.LittleEndian.AppendUint16(append(p.beforeTokens, byte(t)), uint16(len(body)))
	p.beforeTokens = append(p.beforeTokens, body...)
}

// BeforeEnd caches the handles that the Before message has prepared, and writes them into payload.
// Call it after that message's whole response, with the payload and request that were passed to
// Prepare.
//
// If both results are nil, send the payload. If answer is not nil, a statement could not be
// prepared: send answer, which contains the server's errors, to the client instead. If err is not
// nil, the connection is unusable.
func (p *Plan) BeforeEnd(payload []byte, r *Request) (answer []byte, err error) {
	p.before = nil
	if undone := len(p.missing) + len(p.freed) - p.beforeCallsDone; undone > 0 {
		p.cache.handlesToFree = append(p.cache.handlesToFree, p.freed[max(len(p.freed)-undone, 0):]...)
	}
	all := true
	for _, m := range p.missing {
		switch {
		case !m.hasHandle:
			all = false
		case !m.once:
			p.cache.put(m.key, m.serverHandle)
		}
	}
	for _, m := range p.missing {
		switch {
		case !m.hasHandle || !m.once:
		case all:
			setHandle(payload, Handle{At: m.at}, m.serverHandle)
		default:
			p.cache.discard(m.key, m.serverHandle)
		}
	}
	switch {
	case all && p.transactionChanged:
		return nil, errTransaction
	case all && p.writeHandles(payload, r):
		p.finishNamedCalls(payload)
		return nil, nil
	case !all && len(p.beforeTokens) > 0:
		return p.failureResponse(r.Len()), nil
	}
	return nil, fmt.Errorf("%w: %d of %d calls answered", ErrNoHandle, p.beforeCallsDone, len(p.missing)+len(p.freed))
}

// failureResponse builds the client's response after the Before message has failed. It starts with
// the errors and transaction changes that the server sent. One failed DONEPROC follows for each
// call of the client's request.
func (p *Plan) failureResponse(calls int) []byte {
	out := p.beforeTokens
	for i := range calls {
		status := tds.DoneError
		if i < calls-1 {
			status |= tds.DoneMore | tds.DoneRPCInBatch
		}
		out = tds.Done{Kind: tds.TokenDoneProc, Status: status, CurCmd: tds.CurCmdExecute}.Append(out, p.version)
	}
	return out
}
