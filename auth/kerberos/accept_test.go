package kerberos

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/flags"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"

	"sluice.internal/sluice.git/auth/kerberos/kerberostest"
	"sluice.internal/sluice.git/internal/testing/testleak"
)

func TestMain(m *testing.M) { testleak.Main(m) }

const (
	nodeSPN  = "MSSQLSvc/sluice.example:1433"
	sql1SPN  = "MSSQLSvc/sql1:1433"
	sql2SPN  = "MSSQLSvc/sql2:1433"
	otherSPN = "MSSQLSvc/other:1433"
	bound    = "tls-unique:finished"
)

var encrypted = Channel{TLS: &tls.ConnectionState{Version: tls.VersionTLS12, TLSUnique: []byte("finished")}}

type (
	login      = kerberostest.Login
	account    = kerberostest.Account
	mechanisms = []asn1.ObjectIdentifier
)

func newRealm(tb testing.TB) (*kerberostest.Realm, *Keytab) {
	r := kerberostest.New(tb,
		account{Name: "node", SPNs: []string{nodeSPN}, DelegatesTo: []string{sql1SPN, sql2SPN}},
		account{Name: "sql1", SPNs: []string{sql1SPN}}, account{Name: "sql2", SPNs: []string{sql2SPN}}, account{Name: "other", SPNs: []string{otherSPN}},
		account{Name: "alice", RID: 1001, Groups: []uint32{2002, 2001}}, account{Name: "bob", RID: 1002}, account{Name: "mit"},
		account{Name: "admin", RID: 500, Sensitive: true})
	return r, keytabOf(tb, r, "node")
}

func keytabOf(tb testing.TB, r *kerberostest.Realm, name string) *Keytab {
	tb.Helper()
	k, err := parseKeytab(r.Keytab(name), "")
	if err != nil {
		tb.Fatal(err)
	}
	return k
}

func accept(t *testing.T, r *kerberostest.Realm, k *Keytab, l login) *Client {
	t.Helper()
	l.SPN = nodeSPN
	token, _ := r.Token(l)
	c, _, err := NewAcceptor().Accept(k, token, encrypted, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func wantCause(t *testing.T, err error, want Cause, texts ...string) {
	t.Helper()
	if CauseOf(err) != want || (err == nil) != (want == "") {
		t.Fatalf("got %q (%v), want %q", CauseOf(err), err, want)
	}
	for _, s := range texts {
		if !strings.Contains(err.Error(), s) {
			t.Errorf("the error %q does not mention %q", err, s)
		}
	}
}

func TestAcceptTokenForms(t *testing.T) {
	t.Parallel()
	r, k := newRealm(t)
	for _, m := range []mechanisms{nil, {kerberostest.Kerberos}, {kerberostest.MicrosoftKerberos, kerberostest.Kerberos, kerberostest.NTLM}} {
		for _, mutual := range []bool{false, true} {
			token, confirms := r.Token(login{User: "alice", SPN: nodeSPN, Mechanisms: m, Mutual: mutual})
			c, reply, err := NewAcceptor().Accept(k, token, encrypted, time.Now())
			wantCause(t, err, "")
			groups := []string{kerberostest.SID(2001), kerberostest.SID(2002), kerberostest.SID(513)}
			if c.Name != "alice@SLUICE.TEST" || c.SID != kerberostest.SID(1001) || !slices.Equal(c.Groups, groups) {
				t.Errorf("%v: accepted %s %s %v", m, c.Name, c.SID, c.Groups)
			}
			if (reply != nil) != mutual || mutual && !confirms(reply) {
				t.Errorf("%v, mutual %v: wrong reply %x", m, mutual, reply)
			}
			if mutual && m != nil {
				oid, _ := asn1.Marshal(m[0])
				if reply[0] != 0xa1 || !bytes.Contains(reply, append([]byte{0xa1, byte(len(oid))}, oid...)) {
					t.Errorf("the reply %x does not select %v", reply, m[0])
				}
			}
		}
	}
}

func TestAcceptRefusals(t *testing.T) {
	t.Parallel()
	r, k := newRealm(t)
	type (
		ticket = *messages.EncTicketPart
		auth   = *types.Authenticator
		req    = *messages.APReq
	)
	required := Channel{encrypted.TLS, true}
	clientKey := types.EncryptionKey{KeyType: etypeID.AES256_CTS_HMAC_SHA1_96, KeyValue: make([]byte, 32)}
	forged := kerberostest.PAC("admin", 500, []uint32{512}, clientKey)
	for name, c := range map[string]struct {
		login
		channel *Channel
		want    Cause
	}{
		"NTLM first":           {login: login{Mechanisms: mechanisms{kerberostest.NTLM, kerberostest.Kerberos}}, want: NotKerberos},
		"another account":      {login: login{SPN: sql1SPN}, want: ForeignTicket},
		"relabelled ticket":    {login: login{SPN: sql1SPN, Request: func(q req) { q.Ticket.SName = k.account.name }}, want: ForeignTicket},
		"RC4 ticket":           {login: login{Request: func(q req) { q.Ticket.EncPart.EType = etypeID.RC4_HMAC }}, want: ForeignTicket},
		"truncated ticket":     {login: login{Request: func(q req) { q.Ticket.EncPart.Cipher = []byte{1} }}, want: ForeignTicket},
		"truncated proof":      {login: login{Request: func(q req) { q.EncryptedAuthenticator.Cipher = []byte{1} }}, want: InvalidToken},
		"no service name":      {login: login{Request: func(q req) { q.Ticket.SName.NameString = nil }}},
		"no options":           {login: login{Request: func(q req) { q.APOptions = asn1.BitString{} }}},
		"wrong key version":    {login: login{Request: func(q req) { q.Ticket.EncPart.KVNO = 77 }}},
		"RC4 session key":      {login: login{Ticket: func(p ticket) { p.Key = types.EncryptionKey{KeyType: etypeID.RC4_HMAC, KeyValue: make([]byte, 16)} }}, want: WeakEncryption},
		"expired":              {login: login{Ticket: func(p ticket) { p.EndTime = p.StartTime }}, want: Expired},
		"not yet valid":        {login: login{Ticket: func(p ticket) { p.StartTime = p.StartTime.Add(time.Hour) }}, want: ClockSkew},
		"marked invalid":       {login: login{Ticket: func(p ticket) { types.SetFlag(&p.Flags, flags.Invalid) }}, want: InvalidToken},
		"anonymous":            {login: login{Ticket: func(p ticket) { p.CName.NameString = []string{"WELLKNOWN", "ANONYMOUS"} }}, want: InvalidToken},
		"forged PAC":           {login: login{Ticket: func(p ticket) { p.AuthorizationData = forged }}, want: InvalidToken},
		"second PAC":           {login: login{Ticket: func(p ticket) { p.AuthorizationData = slices.Concat(p.AuthorizationData, forged) }}, want: InvalidToken},
		"claims another name":  {login: login{Authenticator: func(a auth) { a.CName.NameString = []string{"admin"} }}, want: InvalidToken},
		"claims another realm": {login: login{Authenticator: func(a auth) { a.CRealm = "OTHER.TEST" }}, want: InvalidToken},
		"slow clock":           {login: login{Authenticator: func(a auth) { a.CTime = a.CTime.Add(-time.Hour) }}, want: ClockSkew},
		"fast clock":           {login: login{Authenticator: func(a auth) { a.CTime = a.CTime.Add(time.Hour) }}, want: ClockSkew},
		"short checksum":       {login: login{Authenticator: func(a auth) { a.Cksum.Checksum = a.Cksum.Checksum[:20] }}, want: InvalidToken},
		"unencrypted":          {channel: &Channel{}, want: Unencrypted},
		"wrong binding":        {login: login{Binding: bound + "!"}, want: WrongBinding},
		"missing binding":      {channel: &required, want: WrongBinding},
		"right binding":        {login: login{Binding: bound}, channel: &required},
	} {
		t.Run(name, func(t *testing.T) {
			if c.User = "alice"; c.SPN == "" {
				c.SPN = nodeSPN
			}
			if c.channel == nil {
				c.channel = &encrypted
			}
			token, _ := r.Token(c.login)
			_, _, err := NewAcceptor().Accept(k, token, *c.channel, time.Now())
			wantCause(t, err, c.want)
		})
	}
}

func TestForwardedCredentialsAreDiscarded(t *testing.T) {
	t.Parallel()
	r, k := newRealm(t)
	var sessionKey []byte
	tgt := []byte("forwarded ticket-granting ticket")
	c := accept(t, r, k, login{
		User:   "alice",
		Ticket: func(p *messages.EncTicketPart) { sessionKey = p.Key.KeyValue },
		Authenticator: func(a *types.Authenticator) {
			a.Cksum.Checksum[20] |= 1
			a.Cksum.Checksum = append(append(a.Cksum.Checksum, 1, 0, byte(len(tgt)), 0), tgt...)
		},
	})
	for _, secret := range [][]byte{tgt, sessionKey} {
		if strings.Contains(fmt.Sprint(*c), strings.Trim(fmt.Sprint(secret), "[]")) {
			t.Errorf("the client keeps %q", secret)
		}
	}
}

func TestKeyDependsOnUserAndGroups(t *testing.T) {
	t.Parallel()
	r, k := newRealm(t)
	first := accept(t, r, k, login{User: "alice"}).Key
	r.Change("alice", func(a *account) { slices.Reverse(a.Groups) })
	if accept(t, r, k, login{User: "alice"}).Key != first {
		t.Error("the order of the groups changes the key")
	}
	keys := []string{first, accept(t, r, k, login{User: "bob"}).Key, accept(t, r, k, login{User: "mit"}).Key}
	for _, change := range []func(*account){
		func(a *account) { a.Groups = a.Groups[:1] },
		func(a *account) { a.RID++ }, // the account was deleted and created again
		func(a *account) { a.RID = 0 },
	} {
		r.Change("alice", change)
		keys = append(keys, accept(t, r, k, login{User: "alice"}).Key)
	}
	slices.Sort(keys)
	if len(slices.Compact(slices.Clone(keys))) != len(keys) {
		t.Errorf("different identities share a key: %q", keys)
	}
}

func TestUserWithManyGroups(t *testing.T) {
	t.Parallel()
	r, k := newRealm(t)
	r.Change("bob", func(a *account) {
		for rid := range uint32(1000) {
			a.Groups = append(a.Groups, 3000+rid)
		}
	})
	if got := accept(t, r, k, login{User: "bob"}).Groups; len(got) != 1001 || got[999] != kerberostest.SID(3999) {
		t.Errorf("got %d groups", len(got))
	}
}

func TestNamesAreUnambiguous(t *testing.T) {
	t.Parallel()
	p := func(realm string, name ...string) principal {
		return principal{types.PrincipalName{NameString: name}, realm}
	}
	if p("C", "a@B").is(p("B@C", "a")) || p("R", "a/b").is(p("R", "a", "b")) {
		t.Error("different principals print alike")
	}
}

func TestConcurrentReplaysAreRefused(t *testing.T) {
	t.Parallel()
	r, k := newRealm(t)
	a := NewAcceptor()
	token, _ := r.Token(login{User: "alice", SPN: nodeSPN})
	var accepted, replays atomic.Int32
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			if _, _, err := a.Accept(k, token, encrypted, time.Now()); err == nil {
				accepted.Add(1)
			} else if CauseOf(err) == Replay {
				replays.Add(1)
			}
		})
	}
	wg.Wait()
	if accepted.Load() != 1 || replays.Load() != 15 {
		t.Errorf("%d accepted and %d replays, want 1 and 15", accepted.Load(), replays.Load())
	}
}

func TestFullReplayCacheAdmitsOnlyNewTokens(t *testing.T) {
	t.Parallel()
	c, start := newReplayCache(8), time.Now()
	admit := func(i int, now time.Time) bool {
		return c.admit(fmt.Sprint("user", i%3), fmt.Append(nil, i), start.Add(time.Duration(i)*time.Millisecond), now)
	}
	for i := range 100 {
		if !admit(i, start) {
			t.Fatalf("token %d is refused", i)
		}
		for old := range i + 1 {
			if admit(old, start) {
				t.Fatalf("token %d is admitted again after token %d", old, i)
			}
		}
		if len(c.seen) > 8 {
			t.Fatalf("the cache has %d entries", len(c.seen))
		}
	}
	if !admit(3600_000, start.Add(time.Hour)) || len(c.seen) != 1 {
		t.Errorf("%d entries remain after an hour", len(c.seen))
	}
}

func TestKeytabSelectsOneAccount(t *testing.T) {
	t.Parallel()
	r, _ := newRealm(t)
	rc4 := r.Keytab("node")
	rc4[len(rc4)-4-32-2-1] = byte(etypeID.RC4_HMAC)
	for _, c := range []struct {
		file       []byte
		name, want string
	}{
		{r.Keytab(nodeSPN), "", nodeSPN + "@SLUICE.TEST"},
		{r.Keytab(nodeSPN, "node"), "", "node@SLUICE.TEST"},
		{r.Keytab("sql1", "node"), "NODE", "node@SLUICE.TEST"},
		{r.Keytab("sql1", "node"), "sql1@sluice.test", "sql1@SLUICE.TEST"},
		{r.Keytab("sql1", "node"), "", "has keys for node@SLUICE.TEST, sql1@SLUICE.TEST; specify one of these principals"},
		{r.Keytab("node"), "node@OTHER.TEST", "has keys for node@SLUICE.TEST; specify one of these principals"},
		{rc4, "", "has no AES key for node@SLUICE.TEST; create it with ktpass /crypto AES256-SHA1"},
		// The library's error for a truncated file quotes the keys.
		{rc4[:len(rc4)-1], "", "is not a keytab, or is empty; create one with ktpass or ktutil"},
	} {
		k, err := parseKeytab(c.file, c.name)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%#v", k)
		}
		if got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
	k, _ := parseKeytab(r.Keytab("sql1", "node"), "node")
	token, _ := r.Token(login{User: "alice", SPN: sql1SPN})
	_, _, err := NewAcceptor().Accept(k, token, encrypted, time.Now())
	wantCause(t, err, ForeignTicket)
}

func TestNameIsThatOfTheAccount(t *testing.T) {
	t.Parallel()
	r, k := newRealm(t)
	alias := types.PrincipalName{NameString: []string{"bob"}}
	c := accept(t, r, k, login{
		User:          "alice",
		Ticket:        func(p *messages.EncTicketPart) { p.CName = alias },
		Authenticator: func(a *types.Authenticator) { a.CName = alias },
	})
	if c.Name != "alice@SLUICE.TEST" {
		t.Errorf("alice's ticket under an alias is accepted as %s", c.Name)
	}
}
