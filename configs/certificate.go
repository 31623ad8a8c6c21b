package configs

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"sluice.internal/sluice.git/configs/certfile"
)

var (
	errNoCertificate = errors.New("no certificate found in PEM, DER (.cer) or PKCS #7 (.p7b) format")
	errPFXAsCA       = errors.New("this is a .pfx file; export the CA's certificate without a private key, as a .cer file")
	errPFXAsKey      = errors.New("this is a .pfx file; name it in tls.cert_file, and remove tls.key_file")
)

// LoadCertificate reads the certificate chain and the private key that CertFile, and KeyFile or
// CertPassword, specify.
func (t TLS) LoadCertificate() (tls.Certificate, error) {
	cert, p := t.loadCertificate()
	if p != nil {
		return cert, &Error{Problems: []Problem{*p}}
	}
	return cert, nil
}

// loadCertificate is like LoadCertificate, but reports a failure as a problem with the
// configuration key that the user has to change.
func (t TLS) loadCertificate() (tls.Certificate, *Problem) {
	const want = "must be a .pfx file or a PEM certificate chain"
	data, err := readCertificateFile(t.CertFile)
	switch {
	case err != nil:
		return tls.Certificate{}, fileProblem("tls.cert_file", t.CertFile, want, err)
	case certfile.IsPFX(data):
		return t.loadPFX(data)
	}
	chain, err := certificatesOf(data)
	if err != nil {
		return tls.Certificate{}, fileProblem("tls.cert_file", t.CertFile, want, err)
	}
	return t.loadKey(chain)
}

func (t TLS) loadPFX(data []byte) (tls.Certificate, *Problem) {
	if t.KeyFile != "" {
		return tls.Certificate{}, &Problem{Key: "tls.key_file", Value: t.KeyFile, Want: "cannot be used with a .pfx file in tls.cert_file, which contains the key; remove it"}
	}
	cert, err := certfile.DecodePFX(data, t.CertPassword.Reveal())
	switch {
	case err == nil:
		return cert, nil
	case !errors.Is(err, certfile.ErrPassword):
		return cert, fileProblem("tls.cert_file", t.CertFile, "is a .pfx file that cannot be used", err)
	case t.CertPassword == "":
		return cert, &Problem{Key: "tls.cert_password", Want: "is required, because " + t.CertFile + " is protected by a password", Err: err}
	}
	return cert, t.passwordProblem("does not open "+t.CertFile+": "+err.Error(), err)
}

// loadKey reads the private key of a chain from KeyFile.
func (t TLS) loadKey(chain []*x509.Certificate) (cert tls.Certificate, _ *Problem) {
	switch {
	case t.CertPassword != "":
		return cert, t.passwordProblem("applies only to a .pfx file, and "+t.CertFile+" is not one; remove the password, or export the certificate with its private key", nil)
	case t.KeyFile == "":
		return cert, &Problem{Key: "tls.key_file", Want: "is required when tls.cert_file is not a .pfx file"}
	}
	key, err := readCertificateFile(t.KeyFile)
	if err == nil {
		switch cert, err = certfile.KeyPair(chain, key); {
		case err == nil:
			return cert, nil
		case certfile.IsPFX(key):
			err = errPFXAsKey
		case errors.Is(err, certfile.ErrOtherKey):
			return cert, fileProblem("tls.cert_file", t.CertFile, "must be a PEM certificate chain whose key is tls.key_file", err)
		}
	}
	return cert, fileProblem("tls.key_file", t.KeyFile, "must be a PEM private key", err)
}

// passwordProblem returns a problem for tls.cert_password_file if that is set, or else for tls.cert_password.
func (t TLS) passwordProblem(want string, err error) *Problem {
	if t.CertPasswordFile != "" {
		return &Problem{Key: "tls.cert_password_file", Value: t.CertPasswordFile, Want: want, Err: err}
	}
	return &Problem{Key: "tls.cert_password", Want: want, Err: err}
}

func fileProblem(key, path, want string, err error) *Problem {
	return &Problem{Key: key, Value: path, Want: want + ": " + err.Error(), Err: err}
}

// LoadCertPool reads the certificates of a ca_file, in PEM, DER or PKCS #7 format.
func LoadCertPool(path string) (*x509.CertPool, error) {
	all, err := LoadCertificates(path)
	if err != nil {
		return nil, err
	}
	return poolOf(all), nil
}

// CertPool is like [LoadCertPool], but returns the certificates that [Load] has read for this configuration. All callers
// share the result, and must not change it. A file that Load has not read is read at each call.
func (c *Config) CertPool(path string) (*x509.CertPool, error) {
	if f, read := c.caFiles[path]; read {
		return f.pool, nil
	}
	return LoadCertPool(path)
}

// Certificates is like [Config.CertPool], but returns a list.
func (c *Config) Certificates(path string) ([]*x509.Certificate, error) {
	if f, read := c.caFiles[path]; read {
		return f.certificates, nil
	}
	return LoadCertificates(path)
}

func poolOf(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool
}

// caFile is the content of a ca_file. A bundle may have over a hundred certificates, and as many buckets may use it.
type caFile struct {
	certificates []*x509.Certificate
	pool         *x509.CertPool
	digest       caDigest
}

// caDigest identifies the certificates of a ca_file, so that a reload notices a file that was replaced.
type caDigest [sha256.Size]byte

func digestOf(certificates []*x509.Certificate) caDigest {
	var all []byte
	for _, c := range certificates {
		all = append(all, c.Raw...)
	}
	return sha256.Sum256(all)
}

// LoadCertificates reads the certificates of a PEM, .cer or .p7b file. A file without any is an error.
func LoadCertificates(path string) ([]*x509.Certificate, error) {
	data, err := readCertificateFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading certificates: %w", err)
	}
	return certificatesOf(data)
}

func certificatesOf(data []byte) ([]*x509.Certificate, error) {
	switch all, err := certfile.Certificates(data); {
	case err != nil:
		return nil, err
	case len(all) > 0:
		return all, nil
	case certfile.IsPFX(data):
		return nil, errPFXAsCA
	}
	return nil, errNoCertificate
}

// readCertificateFile reads a file of certificates or keys, binary or text.
func readCertificateFile(path string) ([]byte, error) {
	data, err := readConfigFile(path)
	if len(data) > maxFileSize {
		return nil, fmt.Errorf("%w: the limit is %d MiB", errLongFile, maxFileSize>>20)
	}
	if err != nil {
		return nil, err
	}
	return pemText(data)
}

// pemText converts PEM or Base64 text from Windows encodings to UTF-8, and leaves DER as it is.
func pemText(data []byte) ([]byte, error) {
	data = decodeIfMarked(data)
	before, _, unmarked := bytes.Cut(data, []byte("-\x00B\x00E\x00G\x00I\x00N")) // a block in UTF-16 would be taken for a comment
	if unmarked {
		return nil, encodingError(1 + bytes.Count(before, []byte{'\n'}))
	}
	return data, nil
}
