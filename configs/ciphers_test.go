package configs

import (
	"crypto/tls"
	"slices"
	"strings"
	"testing"
)

// Both IANA and OpenSSL suite names are accepted, in both list formats.
func TestCipherNames(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]uint16{
		"ECDHE-RSA-AES256-GCM-SHA384":                   tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
		"ecdhe-ecdsa-aes128-gcm-sha256":                 tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
		"ECDHE-RSA-CHACHA20-POLY1305":                   tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
		"ECDHE-RSA-AES128-SHA":                          tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA,
		"ECDHE-RSA-AES128-SHA256":                       tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256,
		"AES128-SHA":                                    tls.TLS_RSA_WITH_AES_128_CBC_SHA,
		"AES256-GCM-SHA384":                             tls.TLS_RSA_WITH_AES_256_GCM_SHA384,
		"DES-CBC3-SHA":                                  tls.TLS_RSA_WITH_3DES_EDE_CBC_SHA,
		"ECDHE-RSA-DES-CBC3-SHA":                        tls.TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA,
		"RC4-SHA":                                       tls.TLS_RSA_WITH_RC4_128_SHA,
		"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256":         tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
		"tls_ecdhe_ecdsa_with_aes_256_gcm_sha384":       tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
		"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256": tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
	} {
		if got := (TLS{Ciphers: []string{name}}).CipherSuites(); !slices.Equal(got, []uint16{want}) {
			t.Errorf("%s: %x, want %x", name, got, want)
		}
	}
	c := mustParse(t, oneBucket+"tls: {ciphers: 'ECDHE-RSA-AES256-GCM-SHA384:AES128-SHA, ECDHE-ECDSA-AES256-GCM-SHA384'}\n")
	if got := c.TLS.CipherSuites(); len(got) != 3 {
		t.Errorf("%x", got)
	}
	if all := strings.Join(c.Warnings, "\n"); !strings.Contains(all, "tls.ciphers allows AES128-SHA, which is weak") || strings.Count(all, "is weak") != 1 {
		t.Errorf("warnings %q", all)
	}
	if got := Defaults().TLS.CipherSuites(); got != nil {
		t.Errorf("by default %x, must be left to crypto/tls", got)
	}
}

func TestOldAndNewTLSWarn(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"tls: {min_version: 1.1}":         "tls.min_version 1.1 allows insecure TLS versions",
		"tls: {min_version: 1.3}":         "tls.min_version 1.3 rejects all TLS clients except",
		"backend_tls: {min_version: 1.0}": "backend_tls.min_version 1.0 allows",
	} {
		if all := strings.Join(mustParse(t, oneBucket+text+"\n").Warnings, "\n"); !strings.Contains(all, want) {
			t.Errorf("%s: warnings %q", text, all)
		}
	}
}

// The default encrypts as much as a direct connection does.
func TestUnsetTLSModeNeedsNoWarning(t *testing.T) {
	if c := mustParse(t, oneBucket); hasWarning(c, "tls.mode") {
		t.Errorf("warnings %q", c.Warnings)
	}
}
