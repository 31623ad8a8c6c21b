package tds

import "testing"

// Responses follow the ENCRYPTION table of MS-TDS 3.3.5.1. OfferFull never agrees to
// login-only encryption.
func TestAnswerEncryption(t *testing.T) {
	const off, on, not, req = EncryptOff, EncryptOn, EncryptNotSupported, EncryptRequired
	type answer struct {
		e  Encryption
		ok bool
	}
	for _, tc := range []struct {
		client Encryption
		want   [4]answer // indexed by Offer
	}{
		//        none          optional     full         required
		{off, [...]answer{{not, true}, {off, true}, {req, true}, {req, true}}},
		{on, [...]answer{{not, false}, {on, true}, {on, true}, {on, true}}},
		{not, [...]answer{{not, true}, {not, true}, {not, true}, {req, false}}},
		{req, [...]answer{{not, false}, {on, true}, {on, true}, {on, true}}},
		{EncryptClientCert | off, [...]answer{{not, true}, {off, true}, {req, true}, {req, true}}},
		{EncryptClientCert | on, [...]answer{{not, false}, {on, true}, {on, true}, {on, true}}},
		{EncryptClientCert | req, [...]answer{{not, false}, {on, true}, {on, true}, {on, true}}},
		{4, [...]answer{{not, true}, {not, true}, {not, true}, {req, false}}}, // an undefined value that is sent before TDS 8.0 logins
		{0x20, [...]answer{{not, true}, {not, true}, {not, true}, {req, false}}},
	} {
		for o, want := range tc.want {
			if e, ok := AnswerEncryption(tc.client, Offer(o)); (answer{e, ok}) != want {
				t.Errorf("client %#x, offer %d: %#x %v, want %#x %v", tc.client, o, e, ok, want.e, want.ok)
			}
		}
	}
}
