package backend

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// The faults of a certificate that a setting can correct. Any other fault needs a new certificate.
var (
	errUnknownCA = errors.New("the certificate's CA is not trusted")
	errWrongName = errors.New("the certificate is for another name")
)

// generatedName is the common name of the certificate that SQL Server generates at each start if none is installed.
const generatedName = "SSL_Self_Signed_Fallback"

// CertificateFaults reports whether the failure of a handshake includes a certificate of an unknown CA, and one for
// another name. It reads the error's text, because a driver's errors have nothing else.
func CertificateFaults(err error) (unknownCA, wrongName bool) {
	return strings.Contains(err.Error(), errUnknownCA.Error()), strings.Contains(err.Error(), errWrongName.Error())
}

// CertificateSettings names the settings with which an operator controls the validation of a server.
type CertificateSettings struct {
	CAFile, ServerName string
	Skip               string // the step that turns the validation off
}

var bucketCertificateSettings = CertificateSettings{"backend_tls.ca_file", "backend_tls.server_name", "set the bucket's backend_tls.mode to required"}

// Advice names the settings that can help against the error of a handshake. caHint says where to get the CA, or is "".
func (s CertificateSettings) Advice(err error, caHint string) string {
	var remedies []string
	unknownCA, wrongName := CertificateFaults(err)
	if unknownCA {
		remedies = append(remedies, "put that CA, and any CA above it, in the file of "+s.CAFile)
	}
	if unknownCA && caHint != "" {
		remedies = append(remedies, caHint)
	}
	if wrongName {
		remedies = append(remedies, "if this is the right server, set "+s.ServerName+" to a host name that its certificate covers")
	}
	return strings.Join(append(remedies, "or "+s.Skip+", to encrypt without validation"), "; ")
}

// AcceptNames makes cfg accept a valid certificate for the requested server name, or for any of the given names.
func AcceptNames(cfg *tls.Config, names ...string) {
	cfg.InsecureSkipVerify = true // VerifyConnection checks the certificate instead
	cfg.VerifyConnection = func(s tls.ConnectionState) error {
		_, err := validate(s.PeerCertificates, cfg.RootCAs, append([]string{s.ServerName}, names...))
		return err
	}
}

// validate verifies a server's certificates as crypto/tls does, and returns the one that limits their validity. Unlike
// crypto/tls, it accepts any of several names and a common name, and reports the faults of both the chain and the name.
func validate(presented []*x509.Certificate, roots *x509.CertPool, names []string) (*x509.Certificate, error) {
	leaf := withCommonName(presented[0])
	o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range presented[1:] {
		o.Intermediates.AddCert(c)
	}
	chains, chainErr := leaf.Verify(o)
	isNamed := slices.ContainsFunc(names, func(name string) bool { return name != "" && leaf.VerifyHostname(name) == nil })
	var err error
	switch {
	case chainErr == nil && isNamed:
		return firstToExpire(chains), nil
	case leaf.Subject.CommonName == generatedName:
		err = errors.New("SQL Server has generated this certificate, and replaces it at each restart; install a certificate on the server")
	case isNamed:
		err = chainFault(leaf, chainErr)
	case chainErr == nil:
		err = nameFault(leaf, names)
	default:
		err = fmt.Errorf("%w, and %w", chainFault(leaf, chainErr), nameFault(leaf, names))
	}
	return nil, &tls.CertificateVerificationError{UnverifiedCertificates: presented, Err: err}
}

var oidAlternativeName = asn1.ObjectIdentifier{2, 5, 29, 17}

// withCommonName returns c, or if c has no alternative names, a copy that has its common name as one. SqlClient and
// FreeTDS accept such certificates. With the copy, the name constraints of a CA apply to the common name too.
func withCommonName(c *x509.Certificate) *x509.Certificate {
	name := c.Subject.CommonName
	if len(c.DNSNames)+len(c.IPAddresses) > 0 || name == "" {
		return c
	}
	named := *c
	named.Extensions = append(slices.Clip(c.Extensions), pkix.Extension{Id: oidAlternativeName})
	if ip := net.ParseIP(name); ip != nil {
		named.IPAddresses = []net.IP{ip}
		if short := ip.To4(); short != nil {
			named.IPAddresses[0] = short
		}
	} else {
		named.DNSNames = []string{name}
	}
	return &named
}

func chainFault(leaf *x509.Certificate, err error) error {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return validityFault(invalid.Cert)
	}
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	switch {
	case !unknown:
		return fmt.Errorf("%w; install another certificate on the server", err)
	case strings.Contains(err.Error(), "insecure algorithm"): // the error does not wrap its cause
		return errors.New("a CA has signed the server's chain with SHA-1 or MD5, which no setting allows; install a certificate that is signed with SHA-256")
	case strings.Contains(err.Error(), "cannot sign this kind"):
		return errors.New("the issuer of a certificate in the server's chain is not a CA; install another certificate on the server")
	}
	return fmt.Errorf("%w (its issuer is %q): %w", errUnknownCA, nameOf(leaf.Issuer), err)
}

func validityFault(c *x509.Certificate) error {
	if time.Now().Before(c.NotBefore) {
		return fmt.Errorf("the certificate %q is not valid before %s; check the clocks", nameOf(c.Subject), c.NotBefore.UTC().Format(time.RFC3339))
	}
	return fmt.Errorf("the certificate %q expired at %s; renew it", nameOf(c.Subject), c.NotAfter.UTC().Format(time.RFC3339))
}

func nameFault(leaf *x509.Certificate, expected []string) error {
	const maxShown = 5
	names := slices.DeleteFunc(slices.Clone(leaf.DNSNames), func(name string) bool { return strings.Contains(name, " ") })
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		return errors.New("the certificate has no host name; install one that has the server's name")
	}
	return fmt.Errorf("%w: %q, not %q", errWrongName, names[:min(len(names), maxShown)], cmp.Or(expected...))
}

func nameOf(n pkix.Name) string { return cmp.Or(n.CommonName, n.String()) }

// firstToExpire returns the certificate that expires first, in the chain that lasts longest. A renewed or cross-signed
// CA gives several chains, and one is enough.
func firstToExpire(chains [][]*x509.Certificate) *x509.Certificate {
	byExpiry := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	firsts := make([]*x509.Certificate, len(chains))
	for i, chain := range chains {
		firsts[i] = slices.MinFunc(chain, byExpiry)
	}
	return slices.MaxFunc(firsts, byExpiry)
}
