// Package liveness recognizes a peer whose machine has vanished, and so sends neither a FIN nor an RST. A live
// peer's TCP stack acknowledges data and probes, however slow its program is, and whether or not that reads.
//
// TCP_USER_TIMEOUT is not used for this. Linux also applies it to a peer that answers every probe
// with a zero window, so it would abort a bulk load that waits for a lock, or a client with a half-read result.
package liveness

import "time"

// Silence describes how long a peer has been unresponsive, according to the operating system.
type Silence struct {
	Length time.Duration // time since the peer's last packet
	// Unanswered counts the consecutive probes or retransmissions that have no acknowledgement. The latest may
	// still be in transit. Length alone proves nothing: probes of a zero window can be minutes apart.
	Unanswered int
	// Undelivered means that the peer has yet to acknowledge written data. Linux sends no keep-alive probes then.
	Undelivered bool
}
