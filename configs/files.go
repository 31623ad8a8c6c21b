package configs

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

var (
	errNoCertificate = errors.New("no PEM certificate found")
	errNoDirectory   = errors.New("it is a file")
)

// checkFiles reads the files that the configuration names, so that a wrong path
// is found now and not at the first login.
func (c *Config) checkFiles(ps *problems) {
	report := func(key, path, want string, err error) {
		from, _ := c.origins.find(key)
		p := at(from, key)
		p.Value, p.Want, p.Err = path, want+": "+cmp.Or(conversion(path), err.Error()), err
		ps.add(p)
	}
	// A .pfx file contains its key, so tls.key_file may be missing.
	if c.TLS.CertFile != "" && (c.TLS.KeyFile != "" || conversion(c.TLS.CertFile) != "") {
		if _, err := tls.LoadX509KeyPair(c.TLS.CertFile, c.TLS.KeyFile); err != nil {
			if conversion(c.TLS.CertFile) == "" && conversion(c.TLS.KeyFile) != "" {
				report("tls.key_file", c.TLS.KeyFile, "must be a PEM private key", err)
			} else {
				report("tls.cert_file", c.TLS.CertFile, "must be a PEM certificate chain whose key is tls.key_file", err)
			}
		}
	}
	checkCA := func(key, path string) {
		if path == "" {
			return
		}
		if _, err := LoadCertPool(path); err != nil {
			report(key, path, "must be a file of PEM certificates", err)
		}
	}
	checkCA("tls.client_ca_file", c.TLS.ClientCAFile)
	if c.TLS.ClientCRLFile != "" {
		if _, err := LoadRevocations(c.TLS.ClientCRLFile, c.TLS.ClientCAFile); err != nil {
			report("tls.client_crl_file", c.TLS.ClientCRLFile, "must be a file of revocation lists", err)
		}
	}
	checkCA("backend_tls.ca_file", c.BackendTLS.CAFile)
	checkCA("redis.tls_ca_file", c.Redis.TLSCAFile)
	if dir := c.Limits.StateDir; dir != "" {
		if info, err := os.Stat(dir); err != nil {
			report("limits.state_dir", dir, "must be a directory", err)
		} else if !info.IsDir() {
			report("limits.state_dir", dir, "must be a directory", errNoDirectory)
		}
	}
	for i, b := range c.Buckets {
		if b.BackendTLS != nil {
			checkCA(bucketKey(i, "backend_tls.ca_file"), b.BackendTLS.CAFile)
		}
	}
}

// pkcs7Data is the DER encoding of the content type with which a PKCS #12 file begins.
const pkcs7Data = "\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01"

// conversion explains how to convert a file that has one of the binary formats in which Windows
// exports certificates. It returns "" for any other file.
func conversion(path string) string {
	data, err := os.ReadFile(path)
	if err != nil || bytes.Contains(data, []byte("-----BEGIN ")) {
		return ""
	}
	if _, err := x509.ParseCertificate(data); err == nil {
		return fmt.Sprintf("this is a DER certificate; convert it with: openssl x509 -inform der -in %q -out certificate.pem", path)
	}
	if extension := strings.ToLower(filepath.Ext(path)); extension == ".pfx" || extension == ".p12" || bytes.Contains(data[:min(len(data), 32)], []byte(pkcs7Data)) {
		return fmt.Sprintf("this is a PKCS #12 (.pfx) file; convert it with: openssl pkcs12 -in %[1]q -clcerts -nokeys -out tls.crt && "+
			"openssl pkcs12 -in %[1]q -nocerts -nodes -out tls.key (see docs/security.md)", path)
	}
	return ""
}

// LoadCertPool reads the PEM certificates of a ca_file.
func LoadCertPool(path string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading certificates: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, errNoCertificate
	}
	return pool, nil
}
