// Package sendbudget limits the results that kernel socket buffers hold for slow clients.
//
// A socket accepts megabytes that its peer has not read. That frees a server connection early, but
// counts against a container's memory limit. So each write is deducted from a budget, which is renewed
// each time the node measures its memory. Once the budget is spent, a socket accepts more data only as
// its peer reads. Memory use therefore stays bounded, however late the next measurement comes.
package sendbudget

import (
	"maps"
	"net"
	"sync"
	"sync/atomic"
)

const (
	// stepBytes is the unit in which writes are counted, so that most small writes skip the shared counter.
	stepBytes = 32 << 10
	// maxUnsent is the amount of unsent data at which a bounded socket blocks its writer.
	maxUnsent = 32 << 10
	// systemDefault removes that bound.
	systemDefault = 0
)

// Budget is how many more bytes the clients' sockets may buffer. It is safe for concurrent use. The
// zero value is spent, and a nil Budget is unlimited.
type Budget struct {
	left atomic.Int64

	mu               sync.Mutex
	bounded          map[net.Conn]struct{}
	sizeAfterPruning int // the size of bounded after closed sockets were last removed
}

// Spend must be called before writing n bytes to a socket. total is all that the writer has sent,
// including these n bytes. If the budget is spent, Spend limits the socket's unsent data.
func (b *Budget) Spend(socket net.Conn, n int, total uint64) {
	if b == nil {
		return
	}
	if steps := total/stepBytes - (total-uint64(n))/stepBytes; steps > 0 && b.left.Add(-int64(steps*stepBytes)) < 0 {
		b.boundSocket(socket)
	}
}

// Spent reports whether memory is too low for further unread results.
func (b *Budget) Spent() bool { return b != nil && b.left.Load() <= 0 }

func (b *Budget) boundSocket(socket net.Conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, listed := b.bounded[socket]; listed || !limitUnsent(socket, maxUnsent) {
		return
	}
	if b.bounded == nil {
		b.bounded = map[net.Conn]struct{}{}
	}
	b.bounded[socket] = struct{}{}
}

// Renew sets how many more bytes the sockets may take. If that is positive, Renew removes the limit on
// unsent data from all sockets. It reports whether any socket is still limited.
func (b *Budget) Renew(bytes int64) (bounding bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.left.Store(bytes)
	switch {
	case bytes > 0:
		for socket := range b.bounded {
			limitUnsent(socket, systemDefault)
		}
		b.bounded = nil
		b.sizeAfterPruning = 0
	case len(b.bounded) > 2*b.sizeAfterPruning:
		maps.DeleteFunc(b.bounded, func(socket net.Conn, _ struct{}) bool { return !limitUnsent(socket, maxUnsent) })
		b.sizeAfterPruning = len(b.bounded)
	}
	return len(b.bounded) > 0
}
