package kerberos

import (
	"bytes"
	"testing"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"

	"sluice.internal/sluice.git/auth/kerberos/kerberostest"
)

var fuzzKey = types.EncryptionKey{KeyType: etypeID.AES256_CTS_HMAC_SHA1_96, KeyValue: bytes.Repeat([]byte{7}, 32)}

func fuzzKeytab() *Keytab { return &Keytab{keys: []key{{fuzzKey, 1}}} }

// FuzzAccept fuzzes the input of a client without a ticket. No token is encrypted with the keytab's key.
func FuzzAccept(f *testing.F) {
	r, _ := newRealm(f)
	for _, m := range []mechanisms{nil, {kerberostest.MicrosoftKerberos, kerberostest.NTLM}} {
		token, _ := r.Token(login{User: "mit", SPN: nodeSPN, Mechanisms: m})
		f.Add(token)
		f.Add(token[:len(token)/2])
	}
	a, k := NewAcceptor(), fuzzKeytab()
	f.Fuzz(func(t *testing.T, token []byte) {
		if _, _, err := a.Accept(k, token, encrypted, time.Now()); CauseOf(err) == "" {
			t.Fatalf("got %v, want an Error", err)
		}
	})
}

// FuzzAuthenticator fuzzes the input of a client with a valid ticket.
func FuzzAuthenticator(f *testing.F) {
	r, k := newRealm(f)
	r.Token(login{User: "mit", SPN: nodeSPN, Mutual: true, Authenticator: func(a *types.Authenticator) {
		plain, _ := a.Marshal()
		f.Add(plain)
	}})
	f.Fuzz(func(t *testing.T, plain []byte) {
		token, _ := r.Token(login{
			User: "mit", SPN: nodeSPN,
			Ticket: func(p *messages.EncTicketPart) { p.Key = fuzzKey },
			Request: func(q *messages.APReq) {
				q.EncryptedAuthenticator, _ = crypto.GetEncryptedData(plain, fuzzKey, keyusage.AP_REQ_AUTHENTICATOR, 0)
			},
		})
		if c, _, err := NewAcceptor().Accept(k, token, encrypted, time.Now()); err == nil && c.Name != "mit@SLUICE.TEST" {
			t.Fatalf("accepted as %s", c.Name)
		}
	})
}

// FuzzAuthorizationData fuzzes the data that a client can have the KDC copy into its ticket.
func FuzzAuthorizationData(f *testing.F) {
	f.Add(kerberostest.PAC("alice", 1001, []uint32{2001}, fuzzKey)[0].ADData)
	f.Fuzz(func(t *testing.T, data []byte) {
		_, user, groups, _ := parseMembership(types.AuthorizationData{{ADType: 1, ADData: data}}, fuzzKey)
		if user != "" && (user != kerberostest.SID(1001) || len(groups) != 2 || groups[0] != kerberostest.SID(2001)) {
			t.Fatalf("an altered PAC is accepted: %s %v", user, groups)
		}
	})
}

// FuzzReply fuzzes the replies of a rogue KDC or server.
func FuzzReply(f *testing.F) {
	r, _ := newRealm(f)
	token, _ := r.Token(login{User: "mit", SPN: nodeSPN})
	_, reply, _ := r.Verify("node", token, "")
	_, apRep, _ := parseKerberos(reply)
	refusal := messages.NewKRBError(types.NewPrincipalName(1, "a"), "R", 37, "")
	refused, _ := refusal.Marshal()
	granted, _ := (&messages.TGSRep{KDCRepFields: messages.KDCRepFields{MsgType: 13, EncPart: types.EncryptedData{EType: fuzzKey.KeyType}}}).Marshal()
	for _, seed := range [][]byte{reply, replyToken(apRep, oidKerberos), refused, kerberosToken(idKRBError, refused), granted} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := parseTicketReply(b, fuzzKey, &messages.KDCReqBody{}, principal{}); CauseOf(explain(err, "")) == "" {
			t.Fatal("a false KDC is believed")
		}
		if (&serverProof{sessionKey: fuzzKey}).verify(b) == nil {
			t.Fatal("a false server is believed")
		}
	})
}

func FuzzKeytab(f *testing.F) {
	r, _ := newRealm(f)
	f.Add(r.Keytab(nodeSPN, "node"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if k, err := parseKeytab(b, ""); err == nil && (len(k.keys) == 0 || len(k.keys) > maxKeys) {
			t.Fatalf("%d keys", len(k.keys))
		}
	})
}
