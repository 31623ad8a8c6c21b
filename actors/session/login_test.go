package session

import (
	"bytes"
	"crypto/tls"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func TestLoginsAndEncryption(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), func(o *setup) { o.tls, o.strict = true, true })
	plain := startNode(t, s.Addr(), nil)
	optional := startNode(t, s.Addr(), func(o *setup) { o.tls, o.encryption = true, tds.OfferOptional })
	// This login spans several packets, of which only the first may be encrypted.
	long := []tds.Feature{{ID: 0x10, Data: make([]byte, 3*tds.DefaultPacketSize)}}
	for _, tc := range []struct {
		name       string
		node       *node
		encryption tds.Encryption
		strict     bool
		version    tds.Version
		features   []tds.Feature
		encrypted  bool // whether traffic after the login is encrypted
	}{
		{"plain", plain, tds.EncryptNotSupported, false, 0, nil, false},
		{"OFF, no TLS here", plain, tds.EncryptOff, false, 0, nil, false},
		{"NOT_SUP, TLS here", n, tds.EncryptNotSupported, false, 0, nil, false},
		{"OFF", n, tds.EncryptOff, false, 0, nil, true},
		{"ON", n, tds.EncryptOn, false, 0, nil, true},
		{"REQ", n, tds.EncryptRequired, false, 0, nil, true},
		{"strict", n, 0, true, 0, nil, true},
		{"TDS 7.1", n, tds.EncryptOff, false, tds.V71, nil, true},
		{"TDS 7.2", plain, tds.EncryptNotSupported, false, tds.V72, nil, false},
		{"OFF, the client decides", optional, tds.EncryptOff, false, 0, nil, false},
		{"OFF, the client decides, a long login", optional, tds.EncryptOff, false, 0, long, false},
		{"OFF, the client decides, TDS 7.1", optional, tds.EncryptOff, false, tds.V71, nil, false},
		{"ON, the client decides, a long login", optional, tds.EncryptOn, false, 0, long, true},
		{"NOT_SUP, the client decides", optional, tds.EncryptNotSupported, false, 0, nil, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cfg := credentials()
			cfg.Encryption, cfg.Strict, cfg.Login.Version = tc.encryption, tc.strict, tc.version
			cfg.Login.Features = tc.features
			if tc.node != plain {
				cfg.TLS = tc.node.clientTLS()
			}
			c := tc.node.connect(cfg)
			if _, encrypted := c.Conn().(*tls.Conn); encrypted != tc.encrypted {
				t.Errorf("encrypted after the login: %v", encrypted)
			}
			defer func() { _ = c.Close() }()
			for range 3 {
				if r := query(t, c, "SELECT n"); r.Rows != 1 {
					t.Errorf("%d rows", r.Rows)
				}
			}
		})
	}
	n.awaitNoClients()
	plain.awaitNoClients()
	optional.awaitNoClients()
	if n.srv.Metrics.LoginSeconds.(*count).get() != 6 {
		t.Errorf("%d logins timed", n.srv.Metrics.LoginSeconds.(*count).get())
	}
}

func TestLoginRequiresTLS(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), func(o *setup) { o.tls, o.encryption = true, tds.OfferRequired })
	c := n.dial()
	if err := c.Connect(credentials()); !errors.Is(err, tds.ErrNoAgreement) {
		t.Errorf("got %v", err)
	}
	expectClosed(t, c)
	n.awaitNoClients()
	if n.dropped.get("encryption") != 1 || len(s.Received()) != 0 {
		t.Errorf("dropped %d, the server received %d messages", n.dropped.get("encryption"), len(s.Received()))
	}
}

func TestWarmReuse(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), func(o *setup) { o.target.ServerName = "srv.example" })
	var answers [][]byte
	for i := range 4 {
		cfg := credentials()
		cfg.Login.ClientPID = uint32(i) // a different process shares the connection anyway
		c := n.connect(cfg)
		answers = append(answers, c.Login.Message.Payload)
		if i%2 == 0 {
			query(t, c, "SELECT n")
		}
		_ = c.Close()
		n.awaitNoClients()
		n.awaitGauges(1, 1, 0)
	}
	for _, a := range answers[1:] {
		if !bytes.Equal(a, answers[0]) {
			t.Error("the answers to the same login differ")
		}
	}
	if k := len(received(s, tds.PacketLogin7)); k != 1 {
		t.Errorf("%d backend logins", k)
	}
	// Only the two sessions that sent a request caused a cleanup batch.
	if k := len(received(s, tds.PacketSQLBatch)); k != 4 {
		t.Errorf("%d batches at the server", k)
	}
	l, err := tds.DecodeLogin7(received(s, tds.PacketLogin7)[0].Message.Payload)
	if err != nil || l.UserName != "u" || l.Password != "p" || l.Database != "db" || l.ServerName != "srv.example" {
		t.Errorf("the server got %v, %v", l, err)
	}
}

func TestWrongPasswordNeverGetsAWarmBackend(t *testing.T) {
	t.Parallel()
	words := tds.ServerError{Number: 18456, State: 1, Class: 14, Text: "Login failed for user 'u'.", Server: "sql1"}
	s := newServer(t, sqlServer(answerAll), tdstest.Script{plainBegin(), tdstest.LoginFail(words)}, sqlServer(answerAll))
	n := startNode(t, s.Addr(), nil)
	_ = n.connect(credentials()).Close()
	n.awaitGauges(1, 1, 0)
	cfg := credentials()
	cfg.Login.Password = "guess"
	c := n.dial()
	err := c.Connect(cfg)
	if e := (*tds.ServerError)(nil); !errors.As(err, &e) || e.Number != 18456 || e.Text != words.Text || e.Server != "sql1" {
		t.Fatalf("got %v", err)
	}
	expectClosed(t, c)
	n.awaitGauges(1, 1, 0)
	c = n.connect(credentials())
	query(t, c, "SELECT n")
	if k := len(received(s, tds.PacketLogin7)); k != 2 {
		t.Errorf("%d backend logins", k)
	}
	if n.errors.get("login_refused") != 1 {
		t.Error("not counted")
	}
}

func TestNoRoute(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), nil)
	cfg := credentials()
	cfg.Login.Database = "nowhere"
	c := n.dial()
	if err := c.Connect(cfg); err == nil {
		t.Fatal("logged in")
	}
	if got := errorNumbers(c.Login); !slices.Equal(got, []int32{4060, 50002}) {
		t.Errorf("errors %v", got)
	}
	expectClosed(t, c)
	n.awaitNoClients()
	if len(s.Received()) != 0 || n.dropped.get("no_route") != 1 {
		t.Error("a server was asked, or nothing counted")
	}
}

func TestMappedCredentials(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), func(o *setup) { o.username, o.password = "shared", "of the bucket" })
	sum := func(user, password string) bucket.Digest { return n.srv.Credentials.Digest("", user, password) }
	r := *n.srv.Routing.Load()
	r.Mapping = Mapping{On: true, Accounts: map[string]Account{
		"own":    {Password: sum("own", "1"), BackendUser: "bu", BackendPassword: "bp"},
		"shares": {Password: sum("shares", "2"), Buckets: []string{"B1"}},
		"other":  {Password: sum("other", "3"), Buckets: []string{"b2"}},
	}}
	n.srv.Routing.Store(&r)
	for _, tc := range []struct{ user, password, atServer, with string }{
		{"Own", "1", "bu", "bp"},
		{"shares", "2", "shared", "of the bucket"},
		{"own", "2", "", ""},
		{"own", "", "", ""},
		{"other", "3", "", ""},
		{"nobody", "", "", ""},
	} {
		before := len(received(s, tds.PacketLogin7))
		cfg := credentials()
		cfg.Login.UserName, cfg.Login.Password = tc.user, tc.password
		c := n.dial()
		err := c.Connect(cfg)
		logins := received(s, tds.PacketLogin7)[before:]
		if tc.atServer == "" {
			if got := errorNumbers(c.Login); err == nil || !slices.Equal(got, []int32{18456, 50010}) || len(logins) > 0 {
				t.Errorf("%s: %v, %v, %d backend logins", tc.user, err, got, len(logins))
			}
			expectClosed(t, c)
			continue
		}
		if err != nil || len(logins) != 1 {
			t.Errorf("%s: %v, %d backend logins", tc.user, err, len(logins))
			continue
		}
		l, err := tds.DecodeLogin7(logins[0].Message.Payload)
		if err != nil || l.UserName != tc.atServer || l.Password != tc.with {
			t.Errorf("%s: the server got %v, %v", tc.user, l, err)
		}
	}
}

func TestBackendUnavailable(t *testing.T) {
	t.Parallel()
	s := newServer(t, tdstest.Script{tdstest.Hangup})
	n := startNode(t, s.Addr(), nil)
	c := n.dial()
	if err := c.Connect(credentials()); err == nil {
		t.Fatal("logged in")
	}
	if got := errorNumbers(c.Login); !slices.Equal(got, []int32{50003}) {
		t.Errorf("errors %v", got)
	}
	expectClosed(t, c)
	n.awaitGauges(0, 0, 0)
}

func TestQueueing(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), func(o *setup) {
		o.limit, o.queue = 1, bucket.QueueSettings{Timeout: generousTimeout, MaxSize: 2}
	})
	holder := n.connect(credentials())
	query(t, holder, "SELECT n")
	waiting := func(k int64) {
		t.Helper()
		eventually(t, "waiting", func() bool { return n.governor.Gauges.Waiting.Load() == k })
	}
	// start sends a login and does not wait for its response.
	start := func() *tdstest.Client {
		c := n.dial()
		p := tds.PreLogin{Encryption: tds.EncryptNotSupported}
		p.Set(tds.OptVersion, tds.OptEncryption)
		if _, err := c.PreLogin(p); err != nil {
			t.Fatal(err)
		}
		l := credentials().Login
		l.Version = tds.V74
		if err := c.Send(tds.PacketLogin7, 0, l.Append(nil)); err != nil {
			t.Fatal(err)
		}
		return c
	}
	leaves, stays := start(), start()
	waiting(2)
	// The queue is full, so the next login gets an error.
	c := n.dial()
	if err := c.Connect(credentials()); err == nil || !slices.Equal(errorNumbers(c.Login), []int32{50005}) {
		t.Errorf("got %v, %v", err, errorNumbers(c.Login))
	}
	expectClosed(t, c)
	_ = leaves.Close()
	waiting(1)
	// An attention before the login response is a protocol error.
	odd := start()
	waiting(2)
	if err := odd.Attention(); err != nil {
		t.Fatal(err)
	}
	expectClosed(t, odd)
	waiting(1)
	_ = holder.Close()
	if r, err := stays.Read(); err != nil || r.Err() != nil {
		t.Fatalf("got %v, %v", r.Err(), err)
	}
	query(t, stays, "SELECT n")
	if k := len(received(s, tds.PacketLogin7)); k != 1 {
		t.Errorf("%d backend logins", k)
	}
}

func TestQueueTimeout(t *testing.T) { inVirtualTime(t, testQueueTimeout) }

func testQueueTimeout(t *testing.T) {
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), func(o *setup) {
		o.limit, o.queue = 1, bucket.QueueSettings{Timeout: 30 * time.Millisecond, MaxSize: 2}
	})
	n.connect(credentials())
	c := n.dial()
	if err := c.Connect(credentials()); err == nil || !slices.Equal(errorNumbers(c.Login), []int32{50004}) {
		t.Errorf("got %v, %v", err, errorNumbers(c.Login))
	}
	expectClosed(t, c)
}

// The password of a login that cannot be pooled must reach the server.
func TestDedicatedPasswordLogin(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), func(o *setup) { o.target.ServerName = "srv.example" })
	cfg := credentials()
	cfg.Login.AtchDBFile, cfg.Login.ServerName = "x.mdf", "node"
	c := n.connect(cfg)
	query(t, c, "SELECT n")
	l, err := tds.DecodeLogin7(received(s, tds.PacketLogin7)[0].Message.Payload)
	if err != nil || l.Password != "p" || l.AtchDBFile != "x.mdf" || l.ServerName != "srv.example" {
		t.Errorf("the server got %v, password %v, %v", l, l.Password == "p", err)
	}
	n.awaitGauges(1, 0, 1)
	_ = c.Close()
	n.awaitGauges(0, 0, 0)
	eventually(t, "the server's connection ends", func() bool { return s.Open() == 0 })
}

func TestServerRefusesWithBackendTLSOff(t *testing.T) {
	t.Parallel()
	cert := tdstest.Certificate(t, 0)
	s := newServer(t, tdstest.Script{tdstest.Begin(tdstest.Handshake{Encryption: tds.EncryptRequired, Certificate: &cert})})
	n := startNode(t, s.Addr(), func(o *setup) { o.target.Encryption = backend.EncryptOff })
	c := n.dial()
	if err := c.Connect(credentials()); err == nil || !slices.Equal(errorNumbers(c.Login), []int32{50003}) {
		t.Errorf("got %v, %v", err, errorNumbers(c.Login))
	}
	_ = s.Wait(1)
}

// A client that logs in unencrypted although encryption is required gets an error message.
func TestClearLoginIsToldToEncrypt(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), func(o *setup) { o.tls, o.encryption = true, tds.OfferRequired })
	c := n.dial()
	ask := tds.PreLogin{Encryption: tds.EncryptNotSupported}
	ask.Set(tds.OptVersion, tds.OptEncryption)
	if got, err := c.PreLogin(ask); err != nil || got.Encryption != tds.EncryptRequired {
		t.Fatalf("got %v, %v", got.Encryption, err)
	}
	r, err := c.SendLogin(tds.Login7{Version: tds.V74, UserName: "u", Password: "p"})
	if got := errorNumbers(r); len(got) != 1 || got[0] != int32(refusal.EncryptionRequired) {
		t.Errorf("told %v, %v", got, err)
	}
	expectClosed(t, c)
	n.awaitNoClients()
	if n.dropped.get("encryption") != 1 || len(s.Received()) != 0 {
		t.Errorf("dropped %d, the server received %d messages", n.dropped.get("encryption"), len(s.Received()))
	}
}

// jTDS sends no PRELOGIN unless encryption is enabled.
func TestLoginWithoutPreLogin(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	for _, tc := range []struct {
		offer   tds.Offer
		version tds.Version
		served  bool
	}{
		{tds.OfferNone, tds.V71, true}, {tds.OfferOptional, tds.V71, true}, {tds.OfferFull, tds.V74, true}, {tds.OfferRequired, tds.V71, false},
	} {
		n := startNode(t, s.Addr(), func(o *setup) { o.tls, o.encryption = tc.offer != tds.OfferNone, tc.offer })
		c := n.dial()
		l := credentials().Login
		l.Version = tc.version
		r, err := c.SendLogin(l)
		if err != nil {
			t.Fatal(err)
		}
		if !tc.served {
			if got := errorNumbers(r); !slices.Equal(got, []int32{int32(refusal.EncryptionRequired)}) {
				t.Errorf("offer %d: told %v", tc.offer, got)
			}
			expectClosed(t, c)
			continue
		}
		if r.Err() != nil {
			t.Fatalf("offer %d: %v", tc.offer, r.Err())
		}
		query(t, c, "SELECT n")
	}
}

// Drivers work without MARS if it is declined, and themselves reject a second open result.
func TestMARSIsDeclined(t *testing.T) {
	t.Parallel()
	s := newServer(t, resettingServer(answerAll))
	for name, share := range map[string]*TransactionSettings{"session": nil, "transaction": transactionSettings()} {
		asked := &count{}
		n := startNode(t, s.Addr(), func(o *setup) { o.transaction, o.mars = share, 0 })
		n.srv.Metrics.MARS = asked
		for want := range 2 {
			c := n.dial()
			ask := tds.PreLogin{Encryption: tds.EncryptNotSupported, MARS: byte(want)}
			ask.Set(tds.OptVersion, tds.OptEncryption, tds.OptMARS)
			answer, err := c.PreLogin(ask)
			if err != nil || answer.MARS != 0 || !answer.Has(tds.OptMARS) {
				t.Fatalf("%s: answered %+v, %v", name, answer, err)
			}
			l := credentials().Login
			l.Version = tds.V74
			r, err := c.SendLogin(l)
			if err != nil || r.Err() != nil {
				t.Fatal(err, r.Err())
			}
			told := 0
			for _, m := range r.Infos() {
				if strings.Contains(m.Text, "MARS") {
					told++
				}
			}
			if told != want || asked.get() != want {
				t.Errorf("%s: asked %d, told %d times, counted %d", name, want, told, asked.get())
			}
			query(t, c, "SELECT n")
		}
	}
}
