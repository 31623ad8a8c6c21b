package kerberostest

import (
	"bytes"
	"crypto/md5" // RFC 4121 4.1.1.2 prescribes MD5
	"errors"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/oiweiwei/gokrb5.fork/v9/asn1tools"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/chksumtype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// Object identifiers of mechanisms.
var (
	Kerberos          = asn1.ObjectIdentifier{1, 2, 840, 113554, 1, 2, 2}
	MicrosoftKerberos = asn1.ObjectIdentifier{1, 2, 840, 48018, 1, 2, 2}
	NTLM              = asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 311, 2, 2, 10}
	spnego            = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 2}
)

// Login describes a client's token. The functions, which may be nil, alter its parts.
type Login struct {
	User, SPN  string
	Mechanisms []asn1.ObjectIdentifier // empty: a raw token instead of SPNEGO
	Mutual     bool
	Binding    string // application data, such as "tls-unique:..."

	Ticket        func(*messages.EncTicketPart)
	Authenticator func(*types.Authenticator)
	Request       func(*messages.APReq)
}

type negTokenInit struct {
	Mechanisms []asn1.ObjectIdentifier `asn1:"explicit,tag:0"`
	Token      []byte                  `asn1:"explicit,tag:2"`
}

func frame(mechanism asn1.ObjectIdentifier, body ...byte) []byte {
	return asn1tools.AddASNAppTag(append(must(asn1.Marshal(mechanism)), body...), 0)
}

func hashBinding(data string) []byte {
	if data == "" {
		return make([]byte, md5.Size)
	}
	sum := md5.Sum(append(words(nil, 0, 0, 0, 0, uint32(len(data))), data...))
	return sum[:]
}

// Token returns a client's token, even for a disabled user, who may have a cached ticket.
// The confirms function reports whether a reply contains the right AP-REP.
func (r *Realm) Token(l Login) (token []byte, confirms func(reply []byte) bool) {
	user, service := r.account(l.User), r.account(l.SPN)
	part := newTicket(&user, &service, time.Now())
	auth := must(types.NewAuthenticator(Name, part.CName))
	var flags uint32
	if l.Mutual {
		flags = 2
	}
	auth.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: words(append(words(nil, md5.Size), hashBinding(l.Binding)...), flags)}
	alter(l.Ticket, &part)
	alter(l.Authenticator, &auth)
	req := must(messages.NewAPReq(seal(part, l.SPN, &service), part.Key, auth))
	alter(l.Request, &req)
	token = frame(Kerberos, append([]byte{1, 0}, must(req.Marshal())...)...)
	if len(l.Mechanisms) > 0 {
		init := asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Bytes: must(asn1.Marshal(negTokenInit{l.Mechanisms, token}))}
		token = frame(spnego, must(asn1.Marshal(init))...)
	}
	return token, func(reply []byte) bool {
		var rep messages.APRep
		return rep.Unmarshal(message(reply, 2)) == nil && rep.DecryptEncPart(part.Key) == nil &&
			rep.DecryptedEncPart.CTime.Unix() == auth.CTime.Unix() && rep.DecryptedEncPart.Cusec == auth.Cusec
	}
}

func alter[T any](f func(*T), v *T) {
	if f != nil {
		f(v)
	}
}

// message finds the Kerberos message with a token ID in a raw or SPNEGO token.
func message(token []byte, id byte) []byte {
	_, m, _ := bytes.Cut(token, append(must(asn1.Marshal(Kerberos)), id, 0))
	return m
}

// Verify accepts a token like a server that runs under the given service account. The
// token must have the given binding, unless that is empty. It returns the user, as
// name@REALM, and a raw token with the AP-REP.
func (r *Realm) Verify(service string, token []byte, binding string) (user string, reply []byte, err error) {
	var req messages.APReq
	if err := req.Unmarshal(message(token, 1)); err != nil {
		return "", nil, err
	}
	if err := req.Ticket.Decrypt(r.account(service).key); err != nil {
		return "", nil, err
	}
	part := req.Ticket.DecryptedEncPart
	if err := req.DecryptAuthenticator(part.Key); err != nil {
		return "", nil, err
	}
	auth := req.Authenticator
	if !auth.CName.Equal(part.CName) || binding != "" && !bytes.Equal(auth.Cksum.Checksum[4:20], hashBinding(binding)) {
		return "", nil, errors.New("wrong client name or channel binding")
	}
	plain := must((&messages.EncAPRepPart{CTime: auth.CTime, Cusec: auth.Cusec}).Marshal())
	rep := messages.APRep{PVNO: 5, MsgType: 15, EncPart: must(crypto.GetEncryptedData(plain, part.Key, keyusage.AP_REP_ENCPART, 0))}
	return part.CName.PrincipalNameString() + "@" + part.CRealm, frame(Kerberos, append([]byte{2, 0}, must(rep.Marshal())...)...), nil
}
