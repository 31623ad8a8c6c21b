// Package relay is the loop that passes a server's response on to a client, in both pooling
// modes. It moves whole packets, as many at a time as have arrived.
package relay

import (
	"fmt"

	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/tds"
)

// Follower is the part of relaying that depends on the pooling mode. Its methods are called in the
// order below, until the response is complete.
type Follower interface {
	// Follow inspects the packet at b[at:], whose header is h. The chunk to be forwarded starts at
	// b[from]. Follow may delete bytes from the packet. It then closes the gap by moving the
	// earlier bytes to the right, and returns how far the chunk's start has moved.
	//
	// If hold is true, the packet is not forwarded until the next one has been inspected.
	Follow(b []byte, from, at int, h tds.Header) (moved int, hold bool)
	// Received is called before the client gets a chunk, and may change it. As soon as the client
	// has the end of a message, it may send its next request.
	Received(c Chunk, m *Message) (Chunk, error)
	// Send passes the chunk on. It returns false if the session has ended.
	Send(c Chunk) bool
	// Sent is called when a whole message has been forwarded. done means that the response is
	// complete, and Run then returns the second result (again).
	Sent() (done, again bool)
	// Broken is called when the server cannot be read, or Received has failed. started means that the
	// client has a part of the current message. Run returns Broken's result.
	Broken(started bool, err error) (again bool)
}

// Chunk is a run of whole response packets, as offsets in the server's buffer.
type Chunk struct {
	From, To int  // bytes before From are not forwarded
	EOM      bool // the last packet ends a message
	Stop     bool // the Follower has taken the packets and will send them; Run returns true
	Hold     bool // the Follower has taken the packets, to send them with the next chunk
}

// Message is the message that is being relayed.
type Message struct {
	started bool
	n       uint8
	tail    [tds.MaxDone]byte
}

// FinalDone returns the DONE token at the end of the packets that have been read. It works even if the
// message's other tokens could not be parsed.
func (m *Message) FinalDone(v tds.Version) (tds.Done, bool) { return tds.FinalDone(m.tail[:m.n], v) }

// bulkReadThreshold is the number of bytes after which the rest of a response is read in bulk. The size
// of one chunk would be no guide, because an ordinary read over TLS returns a single packet.
const bulkReadThreshold = packets.BufferSize / 2

// Run relays the server's packets until the Follower is done. It returns the "again" result of
// Follower.Sent or Follower.Broken, true after Chunk.Stop, and false if Follower.Send fails. m is
// scratch space. The counter is incremented for each packet.
func Run(server *packets.Conn, f Follower, m *Message, count interface{ Inc() }) (again bool) {
	*m = Message{}
	return Resume(server, f, m, count)
}

// Resume is Run for a response whose relay has stopped at a read deadline.
func Resume(server *packets.Conn, f Follower, m *Message, count interface{ Inc() }) (again bool) {
	relayed := 0 // bytes of the response, up to bulkReadThreshold
	for {
		c, err := readChunk(server, f, m, count)
		if err == nil {
			c, err = f.Received(c, m)
		}
		switch {
		case err != nil:
			return f.Broken(m.started, err)
		case c.Stop:
			return true
		case c.Hold:
			continue
		case !f.Send(c):
			return false
		}
		server.Take(c.To)
		relayed = min(relayed+c.To, bulkReadThreshold)
		m.started = !c.EOM
		if c.EOM {
			if done, again := f.Sent(); done {
				return again
			}
			*m = Message{}
		} else if relayed == bulkReadThreshold {
			server.ExpectBulk()
		}
	}
}

// readChunk reads until at least one whole packet is buffered, and returns all buffered packets, up to
// the end of the message. It clears all status bits but EOM, because some drivers treat any bit as
// the end of the message.
func readChunk(server *packets.Conn, f Follower, m *Message, count interface{ Inc() }) (c Chunk, err error) {
	h, _, err := server.Next()
	if err != nil {
		return c, err
	}
	b := server.Buffered()
	for {
		if h.Type != tds.PacketReply {
			return c, fmt.Errorf("%w: %v from the server", packets.ErrMalformed, h.Type)
		}
		b[c.To+1] &= byte(tds.StatusEOM)
		m.n = uint8(packets.KeepLast(m.tail[:], int(m.n), b[c.To+tds.HeaderSize:c.To+h.Length]))
		count.Inc()
		moved, hold := f.Follow(b, c.From, c.To, h)
		c.From += moved
		c.To += h.Length
		c.EOM, c.Hold = h.EOM(), hold
		if c.EOM || hold || len(b)-c.To < tds.HeaderSize {
			return c, nil
		}
		if h, err = tds.ParseHeader(b[c.To:]); err != nil {
			return c, fmt.Errorf("%w: %w", packets.ErrMalformed, err)
		}
		if len(b)-c.To < h.Length {
			return c, nil
		}
	}
}
