package deferred

import (
	"encoding/binary"

	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/tds"
)

// Translator rewrites transaction descriptors in a response. A deferred transaction has two: the
// one that the node gave the client, and the one that the server issued later. The client must see
// only the first. The zero value changes nothing.
type Translator struct {
	client, server    uint64 // client is 0 if nothing needs to be translated
	payload           []byte // payload of the current packet
	earlierTokenBytes int    // bytes of the current token that came in earlier packets
}

// Translator returns the Translator for the next response. The argument is the server's descriptor
// of the open transaction. Unless that transaction is t, the Translator changes nothing.
func (t *Transaction) Translator(open uint64) Translator {
	if open == 0 || open != t.server {
		return Translator{}
	}
	return Translator{client: t.client, server: t.server}
}

// Packet remembers a packet's payload, so that EnvChange can rewrite a token that spans packets.
// Call it before w parses the payload.
func (d *Translator) Packet(w *tds.Walker, payload []byte) {
	if d.client == 0 {
		return
	}
	d.payload, d.earlierTokenBytes = payload, 0
	if t, n, ok := w.Gathering(); ok && t == tds.TokenEnvChange {
		d.earlierTokenBytes = n
	}
}

// EnvChange translates the body of an ENVCHANGE in place. A negative offset (at) means that the token
// began in earlier packets, which are passed in held.
func (d *Translator) EnvChange(body []byte, at int, held []packets.Held) {
	if d.client == 0 || len(body) == 0 {
		return
	}
	switch tds.EnvType(body[0]) {
	case tds.EnvBeginTransaction, tds.EnvCommitTransaction, tds.EnvRollbackTransaction, tds.EnvEnlistDTC, tds.EnvDefectDTC, tds.EnvTransactionEnded:
	default:
		return
	}
	// Two length-prefixed values follow the type.
	for i := 1; i < len(body); i += 1 + int(body[i]) {
		if body[i] != 8 || i+9 > len(body) || binary.LittleEndian.Uint64(body[i+1:]) != d.server {
			continue
		}
		binary.LittleEndian.PutUint64(body[i+1:], d.client)
		if at < 0 {
			d.overwrite(i+1, body[i+1:i+9], held)
		}
	}
}

// overwrite writes b at offset off of a token's body that spans several packets.
func (d *Translator) overwrite(off int, b []byte, held []packets.Held) {
	const length = 2 // size of the length field before the body
	for i, v := range b {
		n := off + i + length - d.earlierTokenBytes // offset relative to the current payload
		if n >= 0 {
			d.payload[n] = v
			continue
		}
		// The byte is in a held packet. All held packets but the first contain only this token.
		for k := len(held) - 1; k >= 0; k-- {
			packet := held[k].Bytes()
			payload := len(packet) - tds.HeaderSize
			if -n <= payload || k == 0 {
				packet[len(packet)+n] = v
				break
			}
			n += payload
		}
	}
}
