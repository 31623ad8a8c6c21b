package client

import (
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

// Transaction is the state of a client's transaction, as drains, timeouts and operators see it.
type Transaction uint8

const (
	// NoTransaction means that no transaction is open.
	NoTransaction Transaction = iota
	// EmptyTransaction means that nothing has run in the open transaction, as with an idle driver that
	// has autocommit off. Such a client counts as idle.
	EmptyTransaction
	// OpenTransaction means that a transaction is open, or may be.
	OpenTransaction
	// NewTransaction means that a transaction has just begun, perhaps right after another ended.
	NewTransaction
	// ReleasedTransaction means that the open transaction has only read, and the node has ended it on the server.
	// Timeouts and drains treat it as open, because the client does. Pauses and reports treat it as empty.
	ReleasedTransaction
)

// SetTransaction records the state of the client's transaction.
func (c *Conn) SetTransaction(t Transaction) {
	switch was := c.tran.state(); {
	case t == was:
	case t == ReleasedTransaction, t == OpenTransaction && was == ReleasedTransaction:
		c.tran.setReleased(t == ReleasedTransaction)
	default:
		c.tran.set(t, c.Age())
	}
}

// SetObstacle records why the open transaction must keep its backend, for operators. The last
// statement counts as the cause of a new obstacle.
func (c *Conn) SetObstacle(o readonly.Obstacle) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !o.Temporary() {
		c.Usage.Blame(o != c.obstacle && !c.obstacle.Temporary())
	}
	c.obstacle = o
}

// Transaction returns the state that was last recorded.
func (c *Conn) Transaction() Transaction { return c.tran.state() }

// NoteRequest records whether the open transaction, if there is one, may have written. ended means that
// the request ended a transaction, so earlier writes do not count. If the result is true, the request has added a write,
// and the caller must pass its texts to Usage.NoteWrite.
func (c *Conn) NoteRequest(wrote, ended bool) (uncommitted bool) {
	switch now := c.tran.began.Load(); {
	case now <= 0:
	case wrote:
		if ended || now&wroteBit == 0 {
			c.Usage.ClearWrites()
		}
		c.tran.began.CompareAndSwap(now, now|wroteBit)
		return true
	case ended:
		c.tran.began.CompareAndSwap(now, now&^wroteBit)
	}
	return false
}

// Flags of an open transaction. Separate fields would enlarge every Conn.
const (
	wroteBit    = 1 << 62 // it may have written
	releasedBit = 1 << 61 // it has ended on the server, but stays open for the client
	flagBits    = wroteBit | releasedBit
)

// transactionClock holds the state and the start of a transaction.
type transactionClock struct {
	// began is the connection's age at the BEGIN, plus 1. It is 0 without a transaction, and -1 for an
	// empty transaction. A positive value may include flagBits.
	began atomic.Int64
}

func (t *transactionClock) set(state Transaction, now time.Duration) {
	switch state {
	case NoTransaction:
		t.began.Store(0)
	case EmptyTransaction:
		t.began.Store(-1)
	default:
		t.began.Store(int64(now) + 1)
	}
}

// setReleased sets or clears releasedBit, clears wroteBit, and keeps the transaction's start time. It does
// nothing if a timeout has ended the transaction.
func (t *transactionClock) setReleased(released bool) {
	was := t.began.Load()
	if was <= 0 {
		return
	}
	next := was &^ flagBits
	if released {
		next |= releasedBit
	}
	t.began.CompareAndSwap(was, next)
}

// restart sets the start time of an open transaction to now.
func (t *transactionClock) restart(now time.Duration) {
	if was := t.began.Load(); was > 0 {
		t.began.CompareAndSwap(was, was&flagBits|(int64(now)+1))
	}
}

func (t *transactionClock) state() Transaction {
	switch began := t.began.Load(); {
	case began == 0:
		return NoTransaction
	case began < 0:
		return EmptyTransaction
	case began&releasedBit != 0:
		return ReleasedTransaction
	}
	return OpenTransaction
}

func (t *transactionClock) open() bool { return t.began.Load() > 0 }

func (t *transactionClock) wrote() bool { return t.began.Load() >= wroteBit }

// duration returns how long the transaction has been open: at least 1 ns, or 0 if none is open.
func (t *transactionClock) duration(now time.Duration) time.Duration {
	began := time.Duration(t.began.Load())
	if began <= 0 {
		return 0
	}
	return max(now+1-began&^flagBits, 1)
}
