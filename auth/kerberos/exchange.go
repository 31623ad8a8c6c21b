package kerberos

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/errorcode"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/flags"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/msgtype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/nametype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/patype"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// Constants for constrained delegation, from MS-SFU 2.2.3 and 2.2.5.
const (
	optionCNameInAdditionalTicket = 14
	paPACOptions                  = 167
	pacOptionResourceBased        = 3
)

// ticket is a ticket from the KDC, with its session key.
type ticket struct {
	client     principal
	encrypted  messages.Ticket
	sessionKey types.EncryptionKey
	expires    time.Time
}

// nonce returns a random positive number that fits in 31 bits.
func nonce() int {
	var b [4]byte
	_, _ = rand.Read(b[:]) // never fails
	return int(binary.BigEndian.Uint32(b[:])>>2) + 1
}

func bits(set ...int) asn1.BitString {
	b := types.NewKrbFlags()
	types.SetFlags(&b, set)
	return b
}

func requestBody(realm string, service ...string) messages.KDCReqBody {
	return messages.KDCReqBody{
		KDCOptions: bits(flags.Forwardable), Realm: realm, Nonce: nonce(), EType: aesTypes,
		SName: types.PrincipalName{NameType: nametype.KRB_NT_SRV_INST, NameString: service},
		Till:  time.Now().UTC().Add(24 * time.Hour),
	}
}

// logIn obtains a ticket-granting ticket (RFC 4120 3.1). It tries the two newest key versions, so that a
// new key can be installed before the password changes. Each wrong key counts toward a lockout.
func logIn(ctx context.Context, to *kdcs, k *Keytab) (t *ticket, err error) {
	var rejected []uint32
	for _, key := range k.keys {
		if slices.Contains(rejected, key.version) || len(rejected) == 2 {
			continue
		}
		t, err = logInWith(ctx, to, k, key.EncryptionKey)
		switch refusalCode(err) {
		case errorcode.KDC_ERR_PREAUTH_FAILED:
			rejected = append(rejected, key.version)
		case errorcode.KDC_ERR_ETYPE_NOSUPP, errorcode.KDC_ERR_PREAUTH_REQUIRED: // the account has no key of this type
		default:
			return t, explainLogin(err, k)
		}
	}
	if len(rejected) > 0 {
		return nil, outdatedKeytab(k)
	}
	return nil, explainLogin(err, k)
}

func logInWith(ctx context.Context, to *kdcs, k *Keytab, key types.EncryptionKey) (*ticket, error) {
	body := requestBody(k.account.realm, "krbtgt", k.account.realm)
	body.CName = k.account.name
	body.EType = append([]int32{key.KeyType}, slices.DeleteFunc(slices.Clone(aesTypes), func(t int32) bool { return t == key.KeyType })...)
	stamp, err := types.GetPAEncTSEncAsnMarshalled()
	if err != nil {
		return nil, err
	}
	encrypted, err := crypto.GetEncryptedData(stamp, key, keyusage.AS_REQ_PA_ENC_TIMESTAMP, 0)
	if err != nil {
		return nil, err
	}
	proof, err := encrypted.Marshal()
	if err != nil {
		return nil, err
	}
	req := messages.ASReq{KDCReqFields: messages.KDCReqFields{
		PVNO: iana.PVNO, MsgType: msgtype.KRB_AS_REQ, ReqBody: body,
		PAData: types.PADataSequence{{PADataType: patype.PA_ENC_TIMESTAMP, PADataValue: proof}},
	}}
	raw, err := req.Marshal()
	if err != nil {
		return nil, err
	}
	if raw, err = to.send(ctx, raw); err != nil {
		return nil, err
	}
	var rep messages.ASRep
	if decode(rep.Unmarshal, raw) != nil {
		return nil, parseRefusal(raw)
	}
	if _, err := k.decrypt(rep.EncPart, keyusage.AS_REP_ENCPART, rep.DecryptedEncPart.Unmarshal); err != nil {
		return nil, outdatedKeytab(k)
	}
	return ticketFromReply(&rep.KDCRepFields, &body, k.account)
}

// requestTicket obtains a ticket for spn (RFC 4120 3.3). With a user, it is a constrained delegation
// (MS-SFU 3.1.5.2.1), and the user's ticket is sent as proof that the user has authenticated. Sluice
// never uses protocol transition.
func requestTicket(ctx context.Context, to *kdcs, tgt *ticket, spn string, user *Client, stamp time.Time) (*ticket, error) {
	body := requestBody(to.realm, strings.Split(spn, "/")...)
	client := tgt.client
	var options types.PADataSequence
	if user != nil {
		client = user.principal
		body.KDCOptions = bits(flags.Forwardable, optionCNameInAdditionalTicket)
		body.AdditionalTickets = []messages.Ticket{user.userTicket}
		value, err := asn1.Marshal(struct {
			Flags asn1.BitString `asn1:"explicit,tag:0"`
		}{bits(pacOptionResourceBased)})
		if err != nil {
			return nil, err
		}
		options = types.PADataSequence{{PADataType: paPACOptions, PADataValue: value}}
	}
	proof, err := signRequest(tgt, &body, stamp)
	if err != nil {
		return nil, err
	}
	req := messages.TGSReq{KDCReqFields: messages.KDCReqFields{
		PVNO: iana.PVNO, MsgType: msgtype.KRB_TGS_REQ, ReqBody: body,
		PAData: append(types.PADataSequence{{PADataType: patype.PA_TGS_REQ, PADataValue: proof}}, options...),
	}}
	raw, err := req.Marshal()
	if err != nil {
		return nil, err
	}
	if raw, err = to.send(ctx, raw); err != nil {
		return nil, err
	}
	t, err := parseTicketReply(raw, tgt.sessionKey, &body, client)
	// A KDC can issue a ticket that expires later than the user's own ticket.
	if err == nil && user != nil && user.Expires.Before(t.expires) {
		t.expires = user.Expires
	}
	return t, err
}

func parseTicketReply(raw []byte, sessionKey types.EncryptionKey, request *messages.KDCReqBody, client principal) (*ticket, error) {
	var rep messages.TGSRep
	if decode(rep.Unmarshal, raw) != nil {
		return nil, parseRefusal(raw)
	}
	if err := decrypt(rep.EncPart, sessionKey, keyusage.TGS_REP_ENCPART_SESSION_KEY, rep.DecryptedEncPart.Unmarshal); err != nil {
		return nil, err
	}
	return ticketFromReply(&rep.KDCRepFields, request, client)
}

func signRequest(tgt *ticket, body *messages.KDCReqBody, stamp time.Time) ([]byte, error) {
	raw, err := body.Marshal()
	if err != nil {
		return nil, err
	}
	e, err := crypto.GetEtype(tgt.sessionKey.KeyType)
	if err != nil {
		return nil, err
	}
	sum, err := e.GetChecksumHash(tgt.sessionKey.KeyValue, raw, keyusage.TGS_REQ_PA_TGS_REQ_AP_REQ_AUTHENTICATOR_CHKSUM)
	if err != nil {
		return nil, err
	}
	return tgt.apReq(types.Checksum{CksumType: e.GetHashID(), Checksum: sum}, stamp, keyusage.TGS_REQ_PA_TGS_REQ_AP_REQ_AUTHENTICATOR, bits())
}

// apReq builds an AP-REQ from the ticket and a new authenticator.
func (t *ticket) apReq(sum types.Checksum, stamp time.Time, usage uint32, options asn1.BitString) ([]byte, error) {
	auth := types.Authenticator{
		AVNO: iana.PVNO, CRealm: t.client.realm, CName: t.client.name, Cksum: sum,
		CTime: stamp.UTC(), Cusec: stamp.Nanosecond() / 1000, SeqNumber: int64(nonce()),
	}
	plain, err := auth.Marshal()
	if err != nil {
		return nil, err
	}
	req := messages.APReq{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REQ, APOptions: options, Ticket: t.encrypted}
	if req.EncryptedAuthenticator, err = crypto.GetEncryptedData(plain, t.sessionKey, usage, 0); err != nil {
		return nil, err
	}
	return req.Marshal()
}

// ticketFromReply returns the ticket of a decrypted reply, if it is the one that was requested.
func ticketFromReply(rep *messages.KDCRepFields, request *messages.KDCReqBody, client principal) (*ticket, error) {
	part := &rep.DecryptedEncPart
	t := &ticket{principal{rep.CName, rep.CRealm}, encryptedOnly(rep.Ticket), part.Key, part.EndTime}
	switch {
	case part.Nonce != request.Nonce:
		return nil, errors.New("the reply is for another request")
	case !t.client.is(client):
		return nil, errors.New("the reply is for another user")
	case !part.SName.Equal(request.SName):
		return nil, errors.New("the reply is for another service; a server in another domain is not supported")
	case !isAES(part.Key.KeyType):
		return nil, errors.New("the session key is not an AES key")
	}
	return t, nil
}
