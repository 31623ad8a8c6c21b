package configs

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func saveTempFile(t *testing.T, name, data string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestEnvFileOnWindows(t *testing.T) {
	t.Parallel()
	text := "A=C:\\new\\x\\\r\nb=\"\\\\host\\ü\\\"\r\nC='CORP\\tom'\r\n"
	want := map[string]string{"A": `C:\new\x\`, "B": `\\host\ü\`, "C": `CORP\tom`}
	for _, data := range []string{text, byteOrderMark + text, utf16Of(text, false, true), utf16Of(text, true, true)} {
		if env, err := readEnvironment(saveTempFile(t, "sluice.env", data), windowsEnv); err != nil || !maps.Equal(env.fromFile, want) {
			t.Errorf("%q is read as %q, %v", data, env.fromFile, err)
		}
	}
	for _, data := range []string{"A=p\xe4ss", text + utf16Of(text, false, false), utf16Of(text, false, true) + "D=12\r\n"} {
		if _, err := readEnvironment(saveTempFile(t, "sluice.env", data), windowsEnv); !errors.Is(err, errEnvEncoding) {
			t.Errorf("%q: got %v", data, err)
		}
	}
}

func TestEnvFileThatSystemdMisreads(t *testing.T) {
	t.Parallel()
	if _, err := readEnvironment(saveTempFile(t, "sluice.env", utf16Of("A=1", false, true)), systemdEnv); !errors.Is(err, errSystemdUTF16) {
		t.Errorf("UTF-16: got %v", err)
	}
	_, err := readEnvironment(saveTempFile(t, "sluice.env", "A=1\nSLUICE_A=hunter2\xe4"), systemdEnv)
	if !errors.Is(err, errEnvEncoding) || !strings.Contains(err.Error(), encodingError(2).Error()) {
		t.Errorf("ANSI: got %v", err)
	}
	for text, want := range map[string]string{
		"\ufeffSLUICE_A=hunter2":              "line 1 is ignored, because it begins with a byte order mark",
		"\ufeff# SLUICE_A=1\nSLUICE_B=2":      "",
		"A=1\r\n\r\n$env:SLUICE_A='hunter2'":  "line 3 is ignored",
		"A='1\n2'\nSLUICE_A: hunter2":         "line 3 is ignored",
		"SLUICE_A='hunter2\nSLUICE_B=hunter2": "close its quotation mark",
		"SLUICE_A=“hunter2”":                  "straight quotation marks",
	} {
		_, warnings := parseEnvFile(text, systemdEnv)
		if got := strings.Join(warnings, "\n"); !strings.Contains(got, want) || (got == "") != (want == "") || strings.Contains(got, "hunter2") {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestUndecodableEnvFileStopsANode(t *testing.T) {
	t.Parallel()
	src := writeSources(t, oneBucket, "A=1\r\n"+utf16Of("SLUICE_ADMIN_TOKEN=x\r\n", false, false))
	src.Lenient = true
	if _, err := Load(src); !errors.Is(err, errEnvEncoding) {
		t.Errorf("got %v", err)
	}
}

func TestBackslashInDoubleQuotes(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ yaml, key, want string }{
		{`tls: {cert_file: "C:\new\tls.pfx"}`, "tls.cert_file", backslashHint},
		{`directory: {file: "D:\Lists"}`, "directory.file", backslashHint},
		{`limits: {state_dir: "D:\_state"}`, "limits.state_dir", backslashHint},
		{`tls: {cert_file: "C:\Users\a.pfx"}`, "", "line 1 " + backslashHint},
		{"x-a: [\"a\", 'C:\\x']\nx-b: \"CORP\\sam\"", "", "line 2 " + backslashHint},
	} {
		_, err := parse(t, oneBucket, tt.yaml)
		wantProblem(t, err, "b.yaml", tt.key, "", tt.want)
	}
	c := mustParse(t, `buckets: [{id: b, host: h, max_connections: 5, database: "a\\new", username: "CORP\tom", password: "hunter2\b"}]`)
	if !hasWarning(c, "username: "+backslashHint) || !hasWarning(c, "password: "+backslashHint) || hasWarning(c, "database:") || hasWarning(c, "hunter2") {
		t.Errorf("warnings: %q", c.Warnings)
	}
}

func TestSecretFileWithTrailingSpace(t *testing.T) {
	t.Parallel()
	c := mustParse(t, oneBucket, "admin: {token_file: '"+saveTempFile(t, "token", "hunter2 \r\n")+"'}")
	if c.Admin.Token != "hunter2 " || !hasWarning(c, "ends with a space") || hasWarning(c, "hunter2") {
		t.Errorf("token %q, warnings %q", c.Admin.Token.Reveal(), c.Warnings)
	}
}
