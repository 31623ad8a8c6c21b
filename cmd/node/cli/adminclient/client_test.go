package adminclient

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

func TestReadSecretDecodesWindowsText(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "token")
	for data, want := range map[string]string{"\ufeffab\r\n": "ab", "\xff\xfea\x00b\x00\r\x00\n\x00": "ab", "a\xe4\n": "a\xe4", "a\nb": "", "a\x00b\x00": ""} {
		if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadSecret(path); got.Reveal() != want || (err != nil) != (want == "") {
			t.Errorf("%q is read as %q, %v", data, got.Reveal(), err)
		}
	}
}

func serve(t *testing.T, h http.HandlerFunc) (address string) {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// deny responds with status 403 and echoes the request's credentials.
func deny(w http.ResponseWriter, r *http.Request) {
	http.Error(w, "got <"+r.Header.Get("Authorization")+">", http.StatusForbidden)
}

func configuredFor(t *testing.T, address string) configs.Sources {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"buckets.yaml": "admin: {debug_addr: '" + address + "'}", "sluice.env": "SLUICE_ADMIN_TOKEN=found"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	files := ConfigFilesIn(dir)
	return configs.Sources{Files: files, EnvFile: EnvFile(files)}
}

func TestDiscoveredTokenGoesOnlyToItsAddress(t *testing.T) {
	own, other := serve(t, deny), serve(t, deny)
	redirect := serve(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://"+other, http.StatusTemporaryRedirect)
	})
	_, port, _ := strings.Cut(own, ":")
	for _, c := range []struct{ configured, address, variable, user, want string }{
		{configured: own, want: "<Bearer found>"},
		{configured: ":" + port, want: "<Bearer found>"},
		{configured: "0.0.0.0:" + port, address: "http://" + own + "/debug/actors", want: "<Bearer found>"},
		{configured: own, address: other, want: "<>\nthe token in SLUICE_ADMIN_TOKEN in "},
		{configured: own, address: other, variable: "given", want: "<Bearer given>"},
		{configured: own, user: "ops", want: "<Basic b3BzOg==>"},
		{configured: redirect, want: "returned 307"},
		{configured: "'[", address: other, want: "<>\nno token was sent"},
	} {
		t.Setenv(TokenVariable, c.variable)
		client, err := New(Options{Sources: configuredFor(t, c.configured), Address: c.address, User: c.user})
		if err == nil {
			_, err = client.Console(t.Context(), "SHOW HELP")
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	client, err := New(Options{Sources: configuredFor(t, own), HealthAddress: other})
	if err != nil {
		t.Fatal(err)
	}
	if r, _ := client.Health(t.Context(), "/health"); string(r.Body) != "got <>\n" {
		t.Errorf("the health port %s", r.Body)
	}
}

func TestBadAddressesAndFiles(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"ftp://h", "http://", "http://u:secret@h", "u:secret@h:1", "h:1/debug", "h,1433", "h:port"} {
		if _, err := New(Options{Address: address}); !errors.Is(err, errAddress) {
			t.Errorf("%s: %v", address, err)
		}
	}
	if _, err := New(Options{Sources: configuredFor(t, "'["), Chosen: true}); !errors.Is(err, configs.ErrInvalid) {
		t.Errorf("a named file that is not YAML: %v", err)
	}
}

func TestConsoleErrorsInPlainText(t *testing.T) {
	t.Parallel()
	client, err := New(Options{Address: serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch text, _ := io.ReadAll(r.Body); string(text) {
		case "fail":
			http.Error(w, "unknown \x1b[2J", http.StatusUnprocessableEntity)
		default:
			http.NotFound(w, r)
		}
	})})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Console(t.Context(), "fail"); err == nil || err.Error() != `unknown \x1b[2J` {
		t.Errorf("a failed command: %q", err)
	}
	if _, err := client.Console(t.Context(), "other"); err == nil || !strings.Contains(err.Error(), "too old") {
		t.Errorf("a missing route: %v", err)
	}
}
