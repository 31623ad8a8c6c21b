// Package certfile decodes the formats in which certificates are exported: PEM, DER,
// PKCS #7 (.p7b) and PKCS #12 (.pfx). It recognizes them by their content, and does no I/O.
package certfile

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
)

// IsPEM reports whether data has the beginning of a PEM block.
func IsPEM(data []byte) bool { return bytes.Contains(data, []byte("-----BEGIN ")) }

// decodeIfBase64 returns data, decoded if it is Base64 without PEM's header lines, as Azure Key Vault
// delivers certificates.
func decodeIfBase64(data []byte) []byte {
	if der, err := base64.StdEncoding.AppendDecode(nil, bytes.TrimSpace(data)); err == nil {
		return der
	}
	return data
}

// Certificates returns the certificates of a PEM, DER or PKCS #7 file. Like
// [x509.CertPool.AppendCertsFromPEM], it skips those that it cannot parse.
func Certificates(data []byte) (all []*x509.Certificate) {
	if !IsPEM(data) {
		return fromDER(decodeIfBase64(data))
	}
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		// Active Directory Certificate Services labels PKCS #7 as CERTIFICATE too.
		if (block.Type == "CERTIFICATE" || block.Type == "PKCS7") && len(block.Headers) == 0 {
			all = append(all, fromDER(block.Bytes)...)
		}
	}
	return all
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

func fromDER(der []byte) (all []*x509.Certificate) {
	var bundle signedData
	if _, err := asn1.Unmarshal(der, &bundle); err == nil {
		der = bundle.Content.Certificates.Bytes
	}
	for _, e := range elements(der) {
		if c, err := x509.ParseCertificate(e.FullBytes); err == nil {
			all = append(all, c)
		}
	}
	return all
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
