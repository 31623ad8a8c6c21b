package node

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
)

func TestCertificateDoubt(t *testing.T) {
	t.Parallel()
	cert, err := selfSigned("node-1")
	if err != nil {
		t.Fatal(err)
	}
	end := cert.Leaf.NotAfter
	for _, tc := range []struct {
		at   time.Time
		want string
	}{
		{time.Now(), ""},
		{cert.Leaf.NotBefore.Add(-time.Hour), "is not valid before"},
		{end.Add(-15 * 24 * time.Hour), ""},
		{end.Add(-13 * 24 * time.Hour), "expires on"},
		{end.Add(time.Second), "has expired"},
	} {
		if got := certificateWarning(cert.Leaf, tc.at); !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("at %v: %q, want %q", tc.at, got, tc.want)
		}
	}
	c := configs.Defaults()
	for _, name := range []string{"", "größe"} {
		c.Proxy.InstanceID = name
		if got := CertificateWarnings(c); got != nil {
			t.Errorf("no files, and the name %q: %q", name, got)
		}
	}
	c.TLS.CertFile, c.TLS.KeyFile = "missing.pem", "missing.key"
	if got := CertificateWarnings(c); len(got) != 1 || !strings.Contains(got[0], "missing.pem") {
		t.Errorf("missing files: %q", got)
	}
}
