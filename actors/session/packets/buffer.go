package packets

import (
	"sync"

	"sluice.internal/sluice.git/tds"
)

// BufferSize is large enough for the largest packet that the protocol allows.
const BufferSize = tds.MaxPacketSize + 1

// bulkSize is the size of the buffer after ExpectBulk.
const bulkSize = 4 * BufferSize

// buffer is a byte slice from the buffers or bulkBuffers pool.
type buffer struct{ bytes []byte }

var (
	buffers     = sync.Pool{New: func() any { return &buffer{make([]byte, BufferSize)} }}
	bulkBuffers = sync.Pool{New: func() any { return &buffer{make([]byte, bulkSize)} }}
)

// newBuffer returns a buffer of at least size bytes, which is at most bulkSize.
func newBuffer(size int) *buffer { return poolFor(size).Get().(*buffer) }

func (b *buffer) free() { poolFor(len(b.bytes)).Put(b) }

func poolFor(size int) *sync.Pool {
	if size > BufferSize {
		return &bulkBuffers
	}
	return &buffers
}

// ExpectBulk switches to a larger buffer, so that a long message takes fewer
// system calls. The caller must call Next afterwards. Like any buffer, this one
// goes back to its pool when its last byte is consumed.
func (c *Conn) ExpectBulk() {
	if c.buf != nil && len(c.buf.bytes) == bulkSize {
		return
	}
	bulk := newBuffer(bulkSize)
	n := copy(bulk.bytes, c.Buffered())
	c.release()
	c.setBuffer(bulk, n)
}
