package node

import (
	"context"
	"crypto/tls"
	"errors"
	"sync"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
)

// RejectsCertificate reports whether err is, or includes, a server's certificate that was not accepted.
func RejectsCertificate(err error) bool {
	_, rejected := errors.AsType[*tls.CertificateVerificationError](err)
	return rejected
}

// TryCertificates completes a handshake with each of a bucket's servers, if the bucket validates certificates. It sends
// no login. The result has the errors of the certificates that were not accepted, and ignores all other failures.
func TryCertificates(ctx context.Context, c *configs.Config, b configs.EffectiveBucket) error {
	if !b.BackendTLS.Mode.Verifies() {
		return nil
	}
	t, err := newBackendTarget(c, b)
	if err != nil {
		return err
	}
	addresses := t.Addresses()
	rejected := make([]error, len(addresses))
	var handshakes sync.WaitGroup
	for i, address := range addresses {
		handshakes.Go(func() {
			w, err := backend.Open(ctx, t, address, false)
			if err == nil {
				w.Close()
			} else if RejectsCertificate(err) {
				rejected[i] = err
			}
		})
	}
	handshakes.Wait()
	return errors.Join(rejected...)
}
