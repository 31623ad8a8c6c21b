// Package passing moves clients from the old process of an upgrade to the new one. It treats a
// client's state as opaque bytes. See DESIGN.md.
package passing

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"

	"sluice.internal/sluice.git/cluster/handover/tlsrelay"
	"sluice.internal/sluice.git/internal/platform/descriptors"
)

// Version is the version of this protocol, and of the stream between a TLS relay and a session.
const Version = 1

const (
	// MaxBatch is the maximum number of clients in one offer.
	MaxBatch = 32
	// MaxState is the maximum size of a client's serialized session state, in bytes.
	MaxState = 16 << 20
	// fullBatchBytes is the total size of states at which a batch takes no further client.
	fullBatchBytes = 1 << 20
	// maxHeaderBytes limits the JSON of a message, and maxReasonBytes each reason in it.
	maxHeaderBytes = 256 << 10
	maxReasonBytes = 400
	// prefixBytes is the size of the header's length, with which a message begins.
	prefixBytes = 4
)

// The steps of a batch, in order.
const (
	stepOffer  = "offer"
	stepAccept = "accept"
	stepCommit = "commit"
)

// errProtocol reports an invalid message. Errors never quote the message, because session states contain passwords.
var errProtocol = errors.New("invalid message from the other process")

// message is one step of a batch. Each step lists the same clients in the same order.
type message struct {
	Step    string  `json:"step"`
	Batch   uint64  `json:"batch"`
	Clients []entry `json:"clients"`
}

// entry is one client of a message.
type entry struct {
	Size   int               `json:"size,omitempty"`   // the length of state
	Relay  *tlsrelay.Process `json:"relay,omitempty"`  // offer: the socket leads to this TLS relay, not to the client
	OK     bool              `json:"ok,omitempty"`     // accept, commit: the step includes this client
	Reason string            `json:"reason,omitempty"` // accept: why the new process has declined the client

	state []byte // offer: the serialized session, sent after the JSON header
}

// nextStep returns a message for the next step of m's batch, with an empty entry for each client.
func (m message) nextStep(step string) message {
	return message{Step: step, Batch: m.Batch, Clients: make([]entry, len(m.Clients))}
}

func (m message) encode() []byte {
	header, _ := json.Marshal(m) // these types always encode
	size := prefixBytes + len(header)
	for _, c := range m.Clients {
		size += len(c.state)
	}
	b := binary.BigEndian.AppendUint32(make([]byte, 0, size), uint32(len(header)))
	b = append(b, header...)
	for _, c := range m.Clients {
		b = append(b, c.state...)
	}
	return b
}

// decode reads a message whose header has the given length.
func decode(r io.Reader, length uint32) (m message, err error) {
	if length > maxHeaderBytes {
		return m, fmt.Errorf("%w: its header is too long", errProtocol)
	}
	header := make([]byte, length)
	if _, err := io.ReadFull(r, header); err != nil {
		return m, err
	}
	if json.Unmarshal(header, &m) != nil || len(m.Clients) > MaxBatch {
		return m, fmt.Errorf("%w: its header is malformed", errProtocol)
	}
	room := fullBatchBytes + MaxState
	for i := range m.Clients {
		c := &m.Clients[i]
		if c.Size < 0 || c.Size > room {
			return m, fmt.Errorf("%w: a state has an invalid size", errProtocol)
		}
		room -= c.Size
		c.state = make([]byte, c.Size)
		if _, err := io.ReadFull(r, c.state); err != nil {
			return m, err
		}
	}
	return m, nil
}

// read reads the next message, which must be the given step. The caller owns its descriptors.
func read(c *net.UnixConn, step string, batch uint64) (m message, fds []int, err error) {
	var prefix [prefixBytes]byte
	if fds, err = descriptors.Read(c, prefix[:]); err != nil {
		return m, nil, err
	}
	m, err = decode(c, binary.BigEndian.Uint32(prefix[:]))
	if err == nil && (m.Step != step || m.Batch != batch) {
		err = fmt.Errorf("%w: expected the %s of batch %d", errProtocol, step, batch)
	}
	if err != nil {
		descriptors.Close(fds...)
		return message{}, nil, err
	}
	return m, fds, nil
}

// readNextStep reads the following step of m's batch.
func (m message) readNextStep(c *net.UnixConn, step string) (message, error) {
	next, fds, err := read(c, step, m.Batch)
	descriptors.Close(fds...)
	if err == nil && len(next.Clients) != len(m.Clients) {
		return message{}, fmt.Errorf("%w: it lists other clients than the offer", errProtocol)
	}
	return next, err
}
