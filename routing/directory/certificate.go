package directory

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/microsoft/go-mssqldb/msdsn"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/rds"
)

// connectionSettings parses the directory's connection string. Unlike the driver, it encrypts everything and validates
// the certificate by default, as for a bucket.
func connectionSettings(c *configs.Config) (msdsn.Config, error) {
	s, err := parseConnectionString(c.Directory.ConnectionString)
	if err != nil || !needsValidation(s) {
		return s, err
	}
	if s.Encryption == msdsn.EncryptionOff { // the driver would send the password in clear text if the server declined TLS
		s.Encryption = msdsn.EncryptionRequired
	}
	if s.TLSConfig.VerifyPeerCertificate != nil || s.TLSConfig.VerifyConnection != nil { // the string names the certificate
		return s, nil
	}
	if s.TLSConfig.RootCAs == nil && c.BackendTLS.CAFile != "" {
		if s.TLSConfig.RootCAs, err = systemRootsWith(c, c.BackendTLS.CAFile); err != nil {
			return s, fmt.Errorf("backend_tls.ca_file: %w", err)
		}
	}
	names := []string{s.TLSConfig.ServerName}
	if s.FailOverPartner != "" && !s.HostInCertificateProvided { // the driver expects the first server's name from both
		partner, _, _ := strings.Cut(s.FailOverPartner, `\`)
		names = append(names, partner)
	}
	backend.AcceptNames(s.TLSConfig, names...)
	return s, nil
}

// needsValidation reports whether a connection string leads to another machine, and makes no explicit exception.
func needsValidation(s msdsn.Config) bool {
	_, hasTrust := s.Parameters[msdsn.TrustServerCertificate]
	partner, _, _ := strings.Cut(s.FailOverPartner, `\`)
	onLoopback := configs.IsLoopback(s.Host) && (partner == "" || configs.IsLoopback(partner))
	return !onLoopback && s.Encryption != msdsn.EncryptionDisabled && !(hasTrust && s.TrustServerCertificate)
}

// systemRootsWith returns the system's CAs and those of a file. The file is for the buckets, and the catalog may be on
// another kind of server.
func systemRootsWith(c *configs.Config, path string) (*x509.CertPool, error) {
	certificates, err := c.Certificates(path)
	if err != nil {
		return nil, err
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	for _, ca := range certificates {
		pool.AddCert(ca)
	}
	return pool, nil
}

var certificateSettings = backend.CertificateSettings{
	CAFile: "backend_tls.ca_file", ServerName: "HostNameInCertificate in directory.connection_string",
	Skip: "add TrustServerCertificate=true to directory.connection_string",
}

// explainTLS adds the remedies to an error of the catalog server's encryption. It returns nil for any other error.
// The driver's errors have only a text.
func explainTLS(host string, err error) error {
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		err = rejected // without the advice for buckets
	}
	switch {
	case err == nil:
	case strings.Contains(err.Error(), "failed to verify certificate"):
		return fmt.Errorf("%w; %s", err, certificateSettings.Advice(err, rds.CertificateHint(host, err)))
	case errors.Is(err, backend.ErrNoEncryption), strings.Contains(err.Error(), "server does not support encryption"):
		return errors.New("the server does not support encryption; enable TLS on it, or add Encrypt=disable to directory.connection_string, which sends the password unencrypted")
	}
	return nil
}

// ValidatedServer returns the settings for a handshake with the server of directory.query. It returns nil unless that
// server's certificate is validated, and also for a connection string that a read would reject.
func ValidatedServer(c *configs.Config) *backend.Target {
	if c.Directory.Query == "" {
		return nil
	}
	s, err := connectionSettings(c)
	if err != nil || !needsValidation(s) {
		return nil
	}
	return catalogServer(s)
}
