package kerberos

import (
	"bytes"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// maxToken is the largest MaxTokenSize that Windows allows.
const maxToken = 65535

// The contents of the mechanisms' object identifiers.
var (
	oidSPNEGO       = []byte{0x2b, 6, 1, 5, 5, 2}
	oidKerberos     = []byte{0x2a, 0x86, 0x48, 0x86, 0xf7, 0x12, 1, 2, 2}
	oidKerberosWin2 = []byte{0x2a, 0x86, 0x48, 0x82, 0xf7, 0x12, 1, 2, 2} // Windows lists this one first
)

// Token IDs (RFC 4121 4.1).
const (
	idAPReq    = 0x0100
	idAPRep    = 0x0200
	idKRBError = 0x0300
)

const tagInitialToken = asn1.Tag(0x60) // [APPLICATION 0], RFC 2743 3.1

func field(n uint8) asn1.Tag { return asn1.Tag(n).ContextSpecific().Constructed() }

func isKerberos(oid []byte) bool {
	return bytes.Equal(oid, oidKerberos) || bytes.Equal(oid, oidKerberosWin2)
}

// unframe splits a GSS-API token into its mechanism and its body.
func unframe(token cryptobyte.String) (oid []byte, body cryptobyte.String, ok bool) {
	ok = len(token) <= maxToken && token.ReadASN1(&body, tagInitialToken) && body.ReadASN1Bytes(&oid, asn1.OBJECT_IDENTIFIER)
	return oid, body, ok
}

// parseKerberos returns the message in a raw Kerberos token.
func parseKerberos(token []byte) (id uint16, message []byte, ok bool) {
	oid, body, ok := unframe(token)
	ok = ok && isKerberos(oid) && body.ReadUint16(&id)
	return id, body, ok
}

// parseInitial returns the AP-REQ of a client's first token. For a SPNEGO token (RFC 4178 4.2.1),
// mechanism is the client's first choice. ok is false unless that choice is Kerberos.
func parseInitial(token []byte) (apReq, mechanism []byte, ok bool) {
	if oid, body, framed := unframe(token); framed && bytes.Equal(oid, oidSPNEGO) {
		var init, fields, list, mechanisms, inner cryptobyte.String
		if !body.ReadASN1(&init, field(0)) || !init.ReadASN1(&fields, asn1.SEQUENCE) ||
			!fields.ReadASN1(&list, field(0)) || !list.ReadASN1(&mechanisms, asn1.SEQUENCE) ||
			!mechanisms.ReadASN1Bytes(&mechanism, asn1.OBJECT_IDENTIFIER) || !isKerberos(mechanism) ||
			!fields.SkipOptionalASN1(field(1)) ||
			!fields.ReadASN1(&inner, field(2)) || !inner.ReadASN1Bytes(&token, asn1.OCTET_STRING) {
			return nil, nil, false
		}
	}
	id, apReq, ok := parseKerberos(token)
	return apReq, mechanism, ok && id == idAPReq
}

// parseReply returns the Kerberos message in an acceptor's raw or SPNEGO token (RFC 4178 4.2.2).
func parseReply(token []byte) (id uint16, message []byte, ok bool) {
	if s := cryptobyte.String(token); s.PeekASN1Tag(field(1)) {
		var response, fields, inner cryptobyte.String
		if !s.ReadASN1(&response, field(1)) || !response.ReadASN1(&fields, asn1.SEQUENCE) ||
			!fields.SkipOptionalASN1(field(0)) || !fields.SkipOptionalASN1(field(1)) ||
			!fields.ReadASN1(&inner, field(2)) || !inner.ReadASN1Bytes(&token, asn1.OCTET_STRING) {
			return 0, nil, false
		}
	}
	return parseKerberos(token)
}

// der encodes one element.
func der(tag asn1.Tag, contents ...[]byte) []byte {
	var b cryptobyte.Builder
	b.AddASN1(tag, func(b *cryptobyte.Builder) { b.AddBytes(bytes.Join(contents, nil)) })
	return b.BytesOrPanic() // fails only for a tag above 30, or for 4 GB of contents
}

func kerberosToken(id uint16, message []byte) []byte {
	return der(tagInitialToken, der(asn1.OBJECT_IDENTIFIER, oidKerberos), []byte{byte(id >> 8), byte(id)}, message)
}

// initialToken wraps an AP-REQ in SPNEGO, as Microsoft's drivers do.
func initialToken(apReq []byte) []byte {
	return der(tagInitialToken, der(asn1.OBJECT_IDENTIFIER, oidSPNEGO), der(field(0), der(asn1.SEQUENCE,
		der(field(0), der(asn1.SEQUENCE, der(asn1.OBJECT_IDENTIFIER, oidKerberos))),
		der(field(2), der(asn1.OCTET_STRING, kerberosToken(idAPReq, apReq))))))
}

// replyToken wraps an AP-REP in the form that the client used. mechanism is from parseInitial.
func replyToken(apRep, mechanism []byte) []byte {
	token := kerberosToken(idAPRep, apRep)
	if mechanism == nil {
		return token
	}
	const acceptCompleted = 0
	return der(field(1), der(asn1.SEQUENCE,
		der(field(0), der(asn1.ENUM, []byte{acceptCompleted})),
		der(field(1), der(asn1.OBJECT_IDENTIFIER, mechanism)),
		der(field(2), der(asn1.OCTET_STRING, token))))
}
