package login

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"sync"
	"time"

	"sluice.internal/sluice.git/tds"
)

// loginBufferSize is the size of the buffer that any client gets for its LOGIN7: twice the largest
// seen with an access token.
const loginBufferSize = 20 << 10

var loginBuffers = sync.Pool{New: func() any { return new([loginBufferSize]byte) }}

// largeLogins limits how many logins larger than loginBufferSize are read at once, to 16 MiB in
// all. They carry the Kerberos tickets of users who are in many groups.
var largeLogins = make(chan struct{}, 128)

// readLogin reads a LOGIN7. A large one waits for its buffer until the deadline.
func readLogin(conn io.Reader, deadline time.Time) (*tds.Login7, error) {
	var head [tds.HeaderSize + 4]byte // the payload begins with its length
	if _, err := io.ReadFull(conn, head[:tds.HeaderSize]); err != nil {
		return nil, err
	}
	read := tds.HeaderSize
	if h, err := tds.ParseHeader(head[:]); err == nil && h.Type == tds.PacketLogin7 && h.Length >= len(head) {
		if _, err := io.ReadFull(conn, head[read:]); err != nil {
			return nil, err
		}
		read = len(head)
	}
	var buf []byte // allocated only now, so that a silent client holds no buffer
	if size := binary.LittleEndian.Uint32(head[tds.HeaderSize:]); size > loginBufferSize && size <= tds.MaxLogin7Payload {
		select {
		case largeLogins <- struct{}{}:
			defer func() { <-largeLogins }()
		case <-time.After(time.Until(deadline)):
			return nil, os.ErrDeadlineExceeded
		}
		buf = make([]byte, size)
	} else {
		pooled := loginBuffers.Get().(*[loginBufferSize]byte)
		defer loginBuffers.Put(pooled)
		buf = pooled[:]
	}
	defer clear(buf) // the buffer contains a password
	l, err := tds.ReadLogin7(io.MultiReader(bytes.NewReader(head[:read]), conn), buf[:0], len(buf))
	if err != nil {
		return nil, err
	}
	if _, err := l.Version.Normalize(); err != nil {
		return nil, err
	}
	return &l, nil
}
