package verify

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestParseServer(t *testing.T) {
	const login = "Server=tcp:sql1,1444;Database=app1;User Id=app;Password=secret"
	for text, mode := range map[string]configs.BackendTLSMode{
		login:                      configs.BackendTLSRequired,
		login + ";Encrypt=false":   configs.BackendTLSRequired,
		login + ";Encrypt=true":    configs.BackendTLSVerifyFull,
		login + ";Encrypt=strict":  configs.BackendTLSStrict,
		login + ";Encrypt=disable": configs.BackendTLSOff,
		login + ";Encrypt=true;TrustServerCertificate=true":                      configs.BackendTLSRequired,
		login + ";TrustServerCertificate=false":                                  configs.BackendTLSVerifyFull,
		"sqlserver://app:secret@sql1:1444?database=app1":                         configs.BackendTLSRequired,
		"odbc:server=sql1;port=1444;database=app1;user id=app;password={secret}": configs.BackendTLSRequired,
	} {
		want := Server{Host: "sql1", Port: 1444, Database: "app1", User: "app", Password: "secret", TLS: configs.BackendTLS{Mode: mode}}
		if got, err := ParseServer(text); err != nil || got != want {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
	}
}

func TestParseServerRejects(t *testing.T) {
	for text, want := range map[string]error{
		"":                            errNoServer,
		"User Id=app;Password=secret": errNoServer,
		"Server=sql1 Password=secret;User Id=app":     errNoServer,
		"jdbc:sqlserver://sql1;user=app":              errNoServer,
		"sqlserver://app:sec%ret@sql1":                errSyntax,
		"Server=sql1;User Id=app;Encrypt=true secret": errSyntax,
		`Server=sql1\prod;User Id=app`:                errInstance,
		"Server=sql1;Integrated Security=false":       errNoLogin,
		`Server=sql1;User Id=CORP\app`:                errNoLogin,
	} {
		if _, err := ParseServer(text); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", text, err, want)
		}
	}
}

func TestCertificateIsValidated(t *testing.T) {
	server, plain := embedded(t, sandbox.Options{})
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, server.CertificatePEM(), 0o600); err != nil {
		t.Fatal(err)
	}
	for settings, valid := range map[string]bool{
		"HostNameInCertificate=localhost":                true,
		"HostNameInCertificate=localhost;Encrypt=strict": true,
		"HostNameInCertificate=other":                    false,
	} {
		s, err := ParseServer(fmt.Sprintf("Server=%s,%d;User Id=%s;Password=%s;Certificate=%s;%s", plain.Host, plain.Port, plain.User, string(plain.Password), file, settings))
		if err != nil {
			t.Fatal(err)
		}
		if r, err := find(t, "reset-acknowledged").execute(t.Context(), s, options()); (err == nil && r.Status == Passed) != valid {
			t.Errorf("%s: error %v and\n%v", settings, err, r)
		}
	}
}
