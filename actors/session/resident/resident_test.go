package resident

import (
	"crypto/tls"
	"strings"
	"testing"
)

func TestPolicy(t *testing.T) {
	login := SecurityOf(&tls.ConnectionState{Version: tls.VersionTLS12})
	full := login | Encrypted
	for _, c := range []struct {
		policy Policy
		client Security
		key    string // the setting that refuses the client
	}{
		{Policy{}, full, ""},
		{Policy{Full: true, MinVersion: tls.VersionTLS12}, Identified, ""},
		{Policy{Full: true}, login, "tls.mode"},
		{Policy{Required: true}, 0, "tls.mode"},
		{Policy{Required: true}, login, "tls.mode"},
		{Policy{MinVersion: tls.VersionTLS12}, login, ""},
		{Policy{MinVersion: tls.VersionTLS13}, full, "tls.min_version"},
		{Policy{Required: true, Certificate: true}, full, "tls.client_ca_file"},
		{Policy{Required: true, Certificate: true}, full | Certified, ""},
	} {
		if got := c.policy.Refusal(c.client); (got == "") != (c.key == "") || !strings.Contains(got, c.key) {
			t.Errorf("%+v, client %#x: %q, want %q", c.policy, c.client, got, c.key)
		}
	}
}
