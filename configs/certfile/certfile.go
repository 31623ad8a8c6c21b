// Package certfile decodes the formats in which certificates are exported: PEM, DER,
// PKCS #7 (.p7b) and PKCS #12 (.pfx). It recognizes them by their content, and does no I/O.
package certfile

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"fmt"
)

// decodeIfBase64 returns data, decoded if it is Base64 without PEM's header lines, as Azure Key Vault
// delivers certificates.
func decodeIfBase64(data []byte) []byte {
	if der, err := base64.StdEncoding.AppendDecode(nil, bytes.TrimSpace(data)); err == nil {
		return der
	}
	return data
}

var (
	errTrustSettings = errors.New("a TRUSTED CERTIFICATE has OpenSSL's trust settings, which are not supported; convert it with openssl x509")
	errTrailingData  = errors.New("a certificate is incomplete, or is followed by other data")
)

// Certificates returns all certificates of a PEM, DER or PKCS #7 file, or an error if one cannot be read. It ignores PEM
// blocks of other kinds, such as keys. A file in another format has no certificates.
func Certificates(data []byte) ([]*x509.Certificate, error) {
	if !IsPEM(data) {
		all, err := fromDER(decodeIfBase64(data))
		if len(all) == 0 {
			return nil, nil
		}
		return all, err
	}
	blocks, err := Blocks(data)
	if err != nil {
		return nil, err
	}
	var all []*x509.Certificate
	for _, b := range blocks {
		switch b.Type {
		// Active Directory Certificate Services labels PKCS #7 as CERTIFICATE too.
		case "CERTIFICATE", "X509 CERTIFICATE", "PKCS7", "PKCS #7 SIGNED DATA", "CMS":
			certificates, err := fromDER(b.Bytes)
			if err != nil {
				return nil, atLine(b.Line, err)
			}
			all = append(all, certificates...)
		case "TRUSTED CERTIFICATE":
			return nil, atLine(b.Line, errTrustSettings)
		}
	}
	return all, nil
}

// signedData is the beginning of a PKCS #7 file (RFC 2315, sections 7 and 9.1).
type signedData struct {
	Type    asn1.ObjectIdentifier
	Content struct {
		Version          int
		Digests, Content asn1.RawValue
		Certificates     asn1.RawValue `asn1:"tag:0"`
	} `asn1:"explicit,tag:0"`
}

// fromDER reads a series of certificates and PKCS #7 bundles. With an error, it returns the certificates before the fault.
func fromDER(der []byte) (all []*x509.Certificate, _ error) {
	const padding = "\x00\x1a\r\n " // the copy command of Windows ends a joined file with Ctrl+Z
	for len(bytes.Trim(der, padding)) > 0 {
		var value asn1.RawValue
		var err error
		if der, err = asn1.Unmarshal(der, &value); err != nil {
			return all, errTrailingData
		}
		series := value.FullBytes
		var bundle signedData
		if _, err := asn1.Unmarshal(series, &bundle); err == nil {
			series = bundle.Content.Certificates.Bytes
		}
		certificates, err := x509.ParseCertificates(series)
		if err != nil {
			return all, fmt.Errorf("a certificate cannot be read: %w", err)
		}
		all = append(all, certificates...)
	}
	return all, nil
}

// elements splits a series of DER values, up to the first that is malformed.
func elements(der []byte) (all []asn1.RawValue) {
	for {
		var e asn1.RawValue
		rest, err := asn1.Unmarshal(der, &e)
		if err != nil {
			return all
		}
		all, der = append(all, e), rest
	}
}
