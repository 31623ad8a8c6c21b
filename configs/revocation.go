package configs

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"os"
	"time"

	"sluice.internal/sluice.git/configs/certfile"
)

// Revocations holds the client certificates that their CAs have revoked.
type Revocations struct{ byCA map[string]*caRevocations } // keyed by authorityKey

type caRevocations struct {
	serials    map[string]bool
	from, till time.Time // period in which all of the CA's lists are valid; zero till: no expiry
}

// Errors for a refused client certificate.
var (
	errRevoked   = errors.New("the certificate is revoked")
	errNoCurrent = errors.New("tls.client_crl_file has no current revocation list for the certificate's CA")
)

var (
	errNoList      = errors.New("no revocation list found in PEM or DER format")
	errPartialList = errors.New("partial and delta revocation lists are not supported")
	errListOf      = errors.New("a revocation list is not signed by any CA in tls.client_ca_file")
)

// LoadRevocations reads the revocation lists at path, for the CAs in the given CA file.
func LoadRevocations(path, authorities string) (*Revocations, error) {
	text, err := os.ReadFile(path)
	if err == nil {
		text, err = pemText(text)
	}
	if err != nil {
		return nil, fmt.Errorf("reading revocation lists: %w", err)
	}
	cas, err := LoadCertificates(authorities)
	if err != nil {
		return nil, err
	}
	return parseRevocations(text, cas)
}

// splitLists returns the revocation lists of a PEM or DER file.
func splitLists(data []byte) (ders [][]byte, _ error) {
	if len(data) > 0 && !certfile.IsPEM(data) {
		return [][]byte{data}, nil
	}
	blocks, err := certfile.Blocks(data)
	for _, b := range blocks {
		if b.Type == "X509 CRL" {
			ders = append(ders, b.Bytes)
		}
	}
	return ders, err
}

func parseRevocations(text []byte, cas []*x509.Certificate) (*Revocations, error) {
	lists, err := splitLists(text)
	if err != nil {
		return nil, err
	}
	if len(lists) == 0 {
		return nil, errNoList
	}
	r := &Revocations{byCA: map[string]*caRevocations{}}
	for _, der := range lists {
		l, err := x509.ParseRevocationList(der)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errNoList, err)
		}
		if !isCompleteCRL(l) {
			return nil, errPartialList
		}
		known := false
		for _, ca := range cas {
			if bytes.Equal(ca.RawSubject, l.RawIssuer) && l.CheckSignatureFrom(ca) == nil {
				known = true
				r.add(ca, l)
			}
		}
		if !known {
			return nil, fmt.Errorf("%w: %s", errListOf, l.Issuer)
		}
	}
	return r, nil
}

// Extensions that mark a partial revocation list (RFC 5280 5.2.4 and 5.2.5).
var (
	deltaIndicator      = asn1.ObjectIdentifier{2, 5, 29, 27}
	issuingDistribution = asn1.ObjectIdentifier{2, 5, 29, 28}
)

// isCompleteCRL reports whether a list is neither a delta nor restricted in scope. It may name its
// distribution point.
func isCompleteCRL(l *x509.RevocationList) bool {
	for _, e := range l.Extensions {
		if e.Id.Equal(deltaIndicator) {
			return false
		}
		if !e.Id.Equal(issuingDistribution) {
			continue
		}
		var all asn1.RawValue
		if rest, err := asn1.Unmarshal(e.Value, &all); err != nil || len(rest) > 0 {
			return false
		}
		for rest := all.Bytes; len(rest) > 0; {
			var one asn1.RawValue
			var err error
			if rest, err = asn1.Unmarshal(rest, &one); err != nil || one.Tag != 0 {
				return false
			}
		}
	}
	return true
}

// authorityKey distinguishes CAs that have the same name.
func authorityKey(ca *x509.Certificate) string {
	return string(ca.RawSubject) + string(ca.RawSubjectPublicKeyInfo)
}

func (r *Revocations) add(ca *x509.Certificate, l *x509.RevocationList) {
	of := r.byCA[authorityKey(ca)]
	if of == nil {
		of = &caRevocations{serials: map[string]bool{}}
		r.byCA[authorityKey(ca)] = of
	}
	if l.ThisUpdate.After(of.from) {
		of.from = l.ThisUpdate
	}
	if !l.NextUpdate.IsZero() && (of.till.IsZero() || l.NextUpdate.Before(of.till)) {
		of.till = l.NextUpdate
	}
	for _, e := range l.RevokedCertificateEntries {
		of.serials[string(e.SerialNumber.Bytes())] = true
	}
}

// Till returns when the first list expires, or zero if none does.
func (r *Revocations) Till() (first time.Time) {
	for _, of := range r.byCA {
		if !of.till.IsZero() && (first.IsZero() || of.till.Before(first)) {
			first = of.till
		}
	}
	return first
}

// Check fails unless currently valid lists show that no certificate in the chains is revoked. The
// root of each chain is not checked.
func (r *Revocations) Check(chains [][]*x509.Certificate, now time.Time) error {
	for _, chain := range chains {
		for i, c := range chain[:max(len(chain)-1, 0)] {
			of := r.byCA[authorityKey(chain[i+1])]
			switch {
			case of == nil, now.Before(of.from), !of.till.IsZero() && now.After(of.till):
				return fmt.Errorf("%w: %s", errNoCurrent, chain[i+1].Subject)
			case of.serials[string(c.SerialNumber.Bytes())]:
				return fmt.Errorf("%w: %s, serial number %x", errRevoked, c.Subject, c.SerialNumber)
			}
		}
	}
	return nil
}
