// Package upload reads a large request ahead of its use, so that it can wait and be canceled like a small one.
//
// A client's attention follows the last packet of its request, so it is visible only once the whole request has been
// read. A request that does not fit in the Budget is streamed instead. Its attention is looked for just before its
// last packet is forwarded, when the server can still be told to discard it.
package upload

import (
	"bytes"
	"iter"

	"sluice.internal/sluice.git/tds"
)

// packetOverhead is charged for each packet in addition to its length, so that the Budget also bounds tiny packets.
const packetOverhead = 48

// Client is the connection that a Request arrives on.
type Client interface {
	// Next returns the next packet, which stays valid until Take consumes it.
	Next() (tds.Header, []byte, error)
	Take(n int)
	// CancelFollows reports whether the next packet has arrived and is an attention. It consumes nothing.
	CancelFollows() (bool, error)
}

// Request is the unconsumed packets of one message: first those that were read ahead, and then those that
// the client has yet to send. It is not safe for concurrent use.
type Request struct {
	client Client
	typ    tds.PacketType
	budget *Budget
	bucket string

	packets  [][]byte   // read from the client, and not consumed yet
	current  []byte     // the packet that Next has returned from the client's own buffer
	reserved int        // bytes taken from the budget
	end      tds.Status // the status of the last packet, once that is in memory

	abandoned    bool
	checksCancel bool
	canceled     bool
}

// New returns the Request for a message of the given type. Its memory is charged to the bucket. The caller must
// call Close.
func New(c Client, typ tds.PacketType, b *Budget, bucket string) *Request {
	return &Request{client: c, typ: typ, budget: b, bucket: bucket}
}

// ReadAhead reads packets until the message ends or the budget refuses one. It never waits for memory. The first
// free bytes are not charged, and the rows of a bulk load get no more than those.
func (r *Request) ReadAhead(free int) error {
	for !r.Whole() {
		h, packet, err := r.client.Next()
		if err != nil {
			return err
		}
		if h.Type != r.typ {
			r.abandoned = h.Type == tds.PacketAttention
			return nil
		}
		if free -= h.Length; free < 0 && !r.reserve(h.Length+packetOverhead) {
			return nil
		}
		r.keep(h, packet)
	}
	return nil
}

func (r *Request) reserve(n int) bool {
	if r.typ == tds.PacketBulkLoad || !r.budget.reserve(r.bucket, r.reserved, n) {
		return false
	}
	r.reserved += n
	return true
}

// keep moves a packet from the client's buffer into r.
func (r *Request) keep(h tds.Header, packet []byte) {
	r.packets = append(r.packets, bytes.Clone(packet))
	r.client.Take(h.Length)
	if h.EOM() {
		r.end = h.Status
	}
}

// Whole reports whether the message has been read to its end, so that another goroutine may read the client. r may
// be nil.
func (r *Request) Whole() bool { return r != nil && r.end&tds.StatusEOM != 0 }

// Ignored reports whether the message is Whole, and ends with the IGNORE bit.
func (r *Request) Ignored() bool { return r.end&tds.StatusIgnore != 0 }

// Abandoned reports whether ReadAhead has met an attention before the end of the message. It has not consumed it.
func (r *Request) Abandoned() bool { return r.abandoned }

// Payloads yields the payload of each packet in memory.
func (r *Request) Payloads() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, packet := range r.packets {
			if !yield(packet[tds.HeaderSize:]) {
				return
			}
		}
	}
}

// Moved drops the packets in memory, after the caller has copied them. The copy stays charged until Close.
func (r *Request) Moved() { r.packets = nil }

// CheckForCancel makes Next look behind a last packet that it reads from the client. If an attention follows, that
// packet gets the IGNORE bit, so that the server discards the request (MS-TDS 2.2.1.7). If the client has disconnected,
// Next fails.
func (r *Request) CheckForCancel() { r.checksCancel = true }

// Canceled reports whether Next has found an attention behind the request. It has not consumed it.
func (r *Request) Canceled() bool { return r.canceled }

// Next returns the first unconsumed packet.
func (r *Request) Next() (tds.Header, []byte, error) {
	if len(r.packets) == 0 {
		h, packet, err := r.client.Next()
		if err != nil || !r.checksCancel || !h.EOM() || h.Type != r.typ {
			r.current = packet
			return h, packet, err
		}
		r.keep(h, packet)
		if r.canceled, err = r.client.CancelFollows(); err != nil {
			return h, nil, err
		}
		if r.canceled {
			r.packets[0][1] |= byte(tds.StatusIgnore)
		}
	}
	h, err := tds.ParseHeader(r.packets[0])
	return h, r.packets[0], err
}

// Buffered returns the first packet in memory, or else the one that Next has returned.
func (r *Request) Buffered() []byte {
	if len(r.packets) == 0 {
		return r.current
	}
	return r.packets[0]
}

// Take consumes the first packet, whose length is n.
func (r *Request) Take(n int) {
	if len(r.packets) == 0 {
		r.current = nil
		r.client.Take(n)
		return
	}
	r.packets[0] = nil
	r.packets = r.packets[1:]
	if len(r.packets) == 0 {
		r.Close()
	}
}

// Close frees the packets in memory. It may be called again, and r may be nil.
func (r *Request) Close() {
	if r == nil {
		return
	}
	r.packets = nil
	if r.reserved > 0 {
		r.budget.release(r.bucket, r.reserved)
		r.reserved = 0
	}
}
