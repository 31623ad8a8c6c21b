package node

import (
	"crypto/tls"
	"errors"
)

// RejectsCertificate reports whether err is, or includes, a server's certificate that was not accepted.
func RejectsCertificate(err error) bool {
	_, rejected := errors.AsType[*tls.CertificateVerificationError](err)
	return rejected
}
