package verify

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/microsoft/go-mssqldb/msdsn"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestParseServer(t *testing.T) {
	const login = "Server=tcp:sql1,1444;Database=app1;User Id=app;Password=secret"
	for text, mode := range map[string]configs.BackendTLSMode{
		login:                      configs.BackendTLSVerifyFull,
		login + ";Encrypt=false":   configs.BackendTLSVerifyFull,
		login + ";Encrypt=true":    configs.BackendTLSVerifyFull,
		login + ";Encrypt=strict":  configs.BackendTLSStrict,
		login + ";Encrypt=disable": configs.BackendTLSOff,
		login + ";Encrypt=true;TrustServerCertificate=true":                                                              configs.BackendTLSRequired,
		login + ";TrustServerCertificate=false":                                                                          configs.BackendTLSVerifyFull,
		"jdbc:sqlserver://sql1:1444;databaseName=app1;user=app;password={secret}":                                        configs.BackendTLSVerifyFull,
		"Driver={SQL Server};Server=sql1,1444;Database=app1;UID=app;PWD={secret}":                                        configs.BackendTLSVerifyFull,
		login + ";Encrypt=t;TrustServerCertificate=F":                                                                    configs.BackendTLSVerifyFull,
		login + ";Integrated Security=true;Pooling;Failover Partner=a b;Databse=x":                                       configs.BackendTLSVerifyFull,
		`Provider=MSDASQL;Extended Properties="Driver={SQL Server};Server=sql1,1444;Database=app1;UID=app;PWD={secret}"`: configs.BackendTLSVerifyFull,

		login + ";Domain=CORP": configs.BackendTLSVerifyFull,
		"Port=2;" + login:      configs.BackendTLSVerifyFull,
		"Server=sql1,2;Port=1444;Database=app1;User Id=app;Password=secret":      configs.BackendTLSVerifyFull,
		"sqlserver://app:secret@sql1:1444?database=app1":                         configs.BackendTLSVerifyFull,
		"odbc:server=sql1;port=1444;database=app1;user id=app;password={secret}": configs.BackendTLSVerifyFull,
	} {
		want := Server{Host: "sql1", Port: 1444, Database: "app1", User: "app", Password: "secret", TLS: configs.BackendTLS{Mode: mode}}
		want.certificateSettings = stringSettings
		if got, err := ParseServer(text); err != nil || got != want {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
	}
}

func TestServerOnLoopbackIsNotValidated(t *testing.T) {
	got, err := ParseServer("Server=localhost;User Id=app;Password=secret")
	if err != nil || got.TLS.Mode != configs.BackendTLSRequired {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestParseServerRejects(t *testing.T) {
	for text, want := range map[string]string{
		"":                            "no server",
		"User Id=app;Password=secret": "no server",
		"Server=sql1 Password=secret;User Id=app":     "must be a host name",
		"sqlserver://app:sec%ret@sql1":                "URL is invalid",
		"Server=sql1;User Id=app;Encrypt=true secret": "value of Encrypt",
		"Server=sql1;User Id=app;Certificate=secret":  errCAFile.Error(),
		"Server=sql1;Integrated Security=false":       errNoLogin.Error(),
		`Server=sql1;User Id=CORP\app`:                errNoLogin.Error(),
	} {
		if _, err := ParseServer(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %v", text, err, want)
		}
	}
}

func TestNamedInstanceIsLookedUp(t *testing.T) {
	s, err := ParseServer(`Server=sql1\prod;User Id=app`)
	c := s.config(1)
	if err := errors.Join(err, c.Validate()); err != nil || c.EffectiveBuckets()[0].Addr() != `sql1\prod` {
		t.Errorf("%+v, %v", s, err)
	}
}

// Releases up to 0.5 used go-mssqldb's parser.
func TestStringsOfGoMssqldbKeepTheirMeaning(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	const characters = `ab1'"{};= #@:/?&%\,`
	for range 2000 {
		var p string
		for range 1 + r.IntN(6) {
			p += string(characters[r.IntN(len(characters))])
		}
		for _, text := range []string{
			"Server=sql1,1444;Database=d;User Id=u;Password=" + p,
			"pwd=" + p + ";addr=tcp:sql1;port=1444;initial catalog=d;uid=u",
			`Server=sql1\a,1444;Password="` + strings.ReplaceAll(p, `"`, `""`) + `";Database=d;User=u`,
			"odbc:server=sql1;port=1444;password=" + p + ";database=d;user id=u",
			"odbc:server=sql1;port=1444;password={" + strings.ReplaceAll(p, "}", "}}") + "};database=d;user id=u",
			"sqlserver://u:" + p + "@sql1:1444?database=d",
			"sqlserver://" + url.UserPassword("u", p).String() + "@sql1:1444?database=d",
			"sqlserver://sql1:1444?database=d&user+id=u&password=" + p,
		} {
			if old, err := msdsn.Parse(strings.TrimSpace(text)); err != nil || old.Password != p || old.User != "u" || old.Host != "sql1" {
				continue
			}
			s, err := ParseServer(text)
			if err != nil || s.Host != "sql1" || s.Port != 1444 || s.Database != "d" || s.User != "u" || string(s.Password) != p && string(s.literalPassword) != p {
				t.Errorf("%s: %+v, %v", text, s, err)
			}
		}
	}
}

func TestPasswordInBracesIsAlsoTriedAsWritten(t *testing.T) {
	_, s := embedded(t, sandbox.Options{})
	s.Password, s.literalPassword = "without braces", s.Password
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := options()
	o.Progress = func(Result, int, int) { cancel() }
	if report, err := Run(ctx, s, o); report.Passed != 1 {
		t.Errorf("%+v, %v", report, err)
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
