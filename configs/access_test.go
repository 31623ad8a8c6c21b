package configs

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEnvFileFormat(t *testing.T) {
	got, _ := parseEnvFile("# A=comment\n; B=comment\nnot an assignment\nexport C=1\n\n  PLAIN = a b # c \t\r\nEMPTY=\n"+
		"SINGLE='a\\\"$b\nc'\nDOUBLE=\"a\\\"\\$\\n\\\nb\"  \nINNER=it's\\ \nLONG=a\\\nb\nPLAIN2=x==\nOPEN=\"end", systemdEnv)
	want := map[string]string{
		"PLAIN": "a b # c", "EMPTY": "", "SINGLE": "a\\\"$b\nc", "DOUBLE": "a\"$\\nb", "INNER": "it's ", "LONG": "ab", "PLAIN2": "x==", "OPEN": "end",
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

func FuzzEnvFile(f *testing.F) {
	f.Add("A=\"b\\\nc\" 'd'\\")
	f.Fuzz(func(t *testing.T, text string) {
		variables, _ := parseEnvFile(text, systemdEnv)
		for name, value := range variables {
			if !strings.Contains(text, name) || len(value) >= len(text) {
				t.Errorf("%q=%q is not from %q", name, value, text)
			}
		}
	})
}

func writeSources(t *testing.T, yaml, env string) Sources {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"proxy.yaml": yaml, "sluice.env": env, "token": "token-from-the-file\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(text, "$DIR", dir)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Sources{Files: []string{filepath.Join(dir, "proxy.yaml")}, EnvFile: filepath.Join(dir, "sluice.env")}
}

func TestEnvFileIsBetweenFilesAndEnvironment(t *testing.T) {
	t.Setenv("SLUICE_PROXY_METRICS_PORT", "3")
	src := writeSources(t, "proxy: {listen_port: 1, metrics_port: 1}\ngossip: {join: [a]}\nbuckets: [{id: b-1, host: h, max_connections: 5, username: u}]",
		"SLUICE_PROXY_LISTEN_PORT=2\nSLUICE_PROXY_METRICS_PORT=2\nSLUICE_GOSSIP_JOIN=b,c\nSLUICE_BUCKETS_B_1_PASSWORD='p w'\nSLUICE_PROXY_LISTEN_PROT=2")
	c, err := Load(src)
	if err != nil {
		t.Fatal(err)
	}
	if c.Proxy.ListenPort != 2 || c.Proxy.MetricsPort != 3 || len(c.Gossip.Join) != 2 || c.Buckets[0].Password.Reveal() != "p w" {
		t.Errorf("ports %d and %d, join %q, password %q", c.Proxy.ListenPort, c.Proxy.MetricsPort, c.Gossip.Join, c.Buckets[0].Password.Reveal())
	}
	if !strings.Contains(strings.Join(c.Warnings, "\n"), "SLUICE_PROXY_LISTEN_PROT is ignored") {
		t.Errorf("warnings: %q", c.Warnings)
	}
	if _, err := Load(writeSources(t, oneBucket, "SLUICE_LOG_LEVEL=loud")); err == nil || !strings.Contains(err.Error(), "sluice.env") {
		t.Errorf("an invalid value does not name its file: %v", err)
	}
}

// systemd reads the file as root, so the service's user needs no read permission.
func TestUnreadableEnvFileIsAWarning(t *testing.T) {
	src := writeSources(t, oneBucket, "")
	src.EnvFile = t.TempDir()
	if c, err := Load(src); err != nil || !strings.Contains(strings.Join(c.Warnings, "\n"), src.EnvFile) {
		t.Errorf("got %v, and no warning", err)
	}
}

func TestAccessNeedsOnlyItsOwnKeys(t *testing.T) {
	for _, c := range []struct{ yaml, env, debug, token, err string }{
		{yaml: "buckets: [{id: b, max_connections: many, password_file: /missing}]\nunknown: 1", debug: "0.0.0.0:8080"},
		{yaml: "proxy: {health_check_port: 81, listen_port: x}\nadmin: {token_file: $DIR/token}", debug: "0.0.0.0:81", token: "token-from-the-file"},
		{yaml: "admin: {token: a, debug_addr: 'h:1'}", env: "SLUICE_ADMIN_TOKEN=b", debug: "h:1", token: "b"},
		{yaml: "admin: {token: a}", env: "SLUICE_ADMIN_TOKEN_FILE=$DIR/token\nSLUICE_PROXY_ADMIN_ADDR=::1", debug: "[::1]:8080", token: "token-from-the-file"},
		{yaml: "admin: {token_file: $DIR/missing}", debug: "0.0.0.0:8080", err: "admin.token_file"},
		{yaml: "proxy: {health_check_port: x}\nadmin: {token: a}", err: "health_check_port"},
		{yaml: "proxy: [", env: "SLUICE_ADMIN_TOKEN=b", err: "must be YAML"},
	} {
		a, err := LoadAccess(writeSources(t, c.yaml, c.env))
		if err == nil {
			err = a.TokenErr
		}
		if a.DebugAddr != c.debug || a.Token.Reveal() != c.token || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: address %q, token %q, error %v", c.yaml, a.DebugAddr, a.Token.Reveal(), err)
		}
	}
}

func TestInlineCommentInEnvFileIsReported(t *testing.T) {
	for value, want := range map[string]int{"a # b": 1, `"a"  # b`: 1, " # b": 1, "a#b": 0, "#a": 0, `"a # b"`: 0, "'a # b'": 0} {
		if _, warnings := parseEnvFile("SLUICE_ADMIN_TOKEN="+value, systemdEnv); len(warnings) != want {
			t.Errorf("%s: %q", value, warnings)
		}
	}
}
