package backend

import (
	"context"
	"errors"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A pooled connection never negotiates a version of column encryption that adds fields to requests,
// whatever the server and the client support.
func TestEnclavesAreLearnt(t *testing.T) {
	t.Parallel()
	vbs := []byte{3, 3, 'V', 0, 'B', 0, 'S', 0}
	for _, tc := range []struct {
		name   string
		ack    []byte // the server's feature acknowledgment; nil if it sends none
		learns bool
		asked  []byte // the column encryption version of each login sent to open two connections
		err    error
	}{
		{"no column encryption", nil, true, []byte{3, 1}, nil},
		{"SQL Server 2016", []byte{1}, true, []byte{3, 1}, nil},
		{"no enclave", []byte{3}, true, []byte{3, 1, 1}, nil},
		{"an enclave of no type", []byte{3, 0}, true, []byte{3, 1, 1}, nil},
		{"an enclave", vbs, true, []byte{3}, ErrEnclaves},
		{"an enclave that nobody uses", vbs, false, []byte{1, 1}, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			answer := func(c *tdstest.ServerConn) error {
				asked, _ := c.Login.Feature(tds.FeatureColumnEncryption)
				if tc.ack == nil {
					return tdstest.LoginOK()(c)
				}
				ack := tc.ack
				if asked[0] < ack[0] {
					ack = asked
				}
				return tdstest.LoginOK(tds.FeatureExtAck{Features: []tds.Feature{{ID: tds.FeatureColumnEncryption, Data: ack}}}.Append(nil))(c)
			}
			s := tdstest.NewServer(t, tdstest.Script{plain(), answer, serveBatches()})
			tg := target(s)
			if tc.learns {
				tg.Enclaves = new(Enclaves)
			}
			l := login()
			l.Features = []tds.Feature{{ID: tds.FeatureColumnEncryption, Data: []byte{3}}}
			for range 2 {
				c, err := Dial(context.Background(), tg, l, Key{})
				if !errors.Is(err, tc.err) {
					t.Fatalf("got %v", err)
				}
				if err != nil {
					continue
				}
				if v, _ := c.Answer.columnEncryption(); v > encryptionVersionWithoutEnclaves {
					t.Errorf("the connection has version %d", v)
				}
				c.Close()
			}
			var asked []byte
			for _, m := range received(s, tds.PacketLogin7) {
				l, err := tds.DecodeLogin7(m.Payload)
				if err != nil {
					t.Fatal(err)
				}
				d, _ := l.Feature(tds.FeatureColumnEncryption)
				asked = append(asked, d[0])
			}
			if string(asked) != string(tc.asked) {
				t.Errorf("asked for versions %v, want %v", asked, tc.asked)
			}
			if l.Features[0].Data[0] != 3 {
				t.Error("the client's login was changed")
			}
		})
	}
}

// Clients with different versions of column encryption share connections.
func TestVersionsOfColumnEncryptionShareAKey(t *testing.T) {
	t.Parallel()
	var keys []Key
	for _, version := range []byte{1, 2, 3} {
		l := feature(tds.FeatureColumnEncryption, version)
		_, k := Request(&l, Match{})
		keys = append(keys, k)
	}
	none := tds.Login7{Version: tds.V74}
	if _, k := Request(&none, Match{}); keys[0] != keys[1] || keys[1] != keys[2] || k == keys[0] {
		t.Errorf("keys %+v", keys)
	}
}

// The node runs none of its own queries on the connection that detects enclaves,
// because they would lack the enclave field. SqlClient's logins trigger that
// detection, and one may be a bucket's first login.
func TestNoProbeOnTheEnclaveLogin(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*Target){
		"shared databases": func(to *Target) { to.ShareDatabases = true },
		"failover hosts":   func(to *Target) { to.FailoverAddresses = []string{to.Address} },
	} {
		t.Run(name, func(t *testing.T) {
			_, to := new(faultyEngine).start(t)
			to.Enclaves = new(Enclaves)
			change(to)
			hello := login()
			hello.UserName, hello.Features = "u", []tds.Feature{{ID: tds.FeatureColumnEncryption, Data: []byte{3}}}
			l, key := Request(hello, Match{})
			ForTransactionPooling(&l, &key)
			c, err := Dial(t.Context(), to, &l, key)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Abort()
			if c.ResetCheck != (ResetCheck{}) || c.needsEnclaveField() {
				t.Errorf("reset check: %+v, features: %v", c.ResetCheck, c.Answer.Features)
			}
		})
	}
}
