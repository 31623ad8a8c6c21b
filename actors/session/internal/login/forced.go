package login

import (
	"errors"
	"fmt"
)

// errForcedTLS means that a client left after it got the node's certificate. Drivers with Encrypt=False validate that
// certificate only if they are made to encrypt.
var errForcedTLS = errors.New("a server forces encryption, so the client had to encrypt, and it has probably rejected tls.cert_file")

// isForced implements tds.ServerHandshake.Forced, and records the answer.
func (h *tlsHandshake) isForced() bool {
	h.forced = h.offer.Forced != nil && h.offer.Forced()
	return h.forced
}

// blameForcing adds errForcedTLS to the error of such a client. Some drivers abort the TLS handshake, and others
// disconnect after it.
func (h *tlsHandshake) blameForcing(err error) error {
	if err == nil || !h.forced || !h.answered || errors.Is(err, ErrTLSMismatch) {
		return err
	}
	return fmt.Errorf("%w: %w", errForcedTLS, err)
}
