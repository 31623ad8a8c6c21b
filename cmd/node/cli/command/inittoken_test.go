package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

func TestInitAdminToken(t *testing.T) {
	t.Parallel()
	tokens := map[string]bool{}
	for name, c := range map[string]struct {
		dirMode, tokenMode os.FileMode
		existing           map[string]string
		kept               string // the token that is already configured
	}{
		"private directory": {0o750, 0o600, nil, ""},
		"package":           {os.ModeSetgid | 0o750, 0o640, map[string]string{"proxy.yaml": "admin: {users: [{user: ops, password: secret, roles: [admin]}]}"}, ""},
		"existing file":     {0o750, 0o600, map[string]string{"admin.token": "the-token-of-the-fleet\n"}, "the-token-of-the-fleet"},
		"existing setting":  {0o750, 0, map[string]string{"proxy.yaml": "admin: {token: the-token-of-the-scripts}"}, "the-token-of-the-scripts"},
		"environment file":  {0o750, 0, map[string]string{"sluice.env": "SLUICE_ADMIN_TOKEN=the-token-of-the-service\n"}, "the-token-of-the-service"},
		"empty variable":    {0o750, 0o600, map[string]string{"sluice.env": "SLUICE_ADMIN_TOKEN=\n"}, ""},
	} {
		dir := filepath.Join(t.TempDir(), "a: b")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(dir, c.dirMode); err != nil {
			t.Fatal(err)
		}
		for file, text := range c.existing {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var out strings.Builder
		err := run(t.Context(), []string{"init", "--dir", dir, "sql1"}, &out, &out)
		if err != nil {
			t.Fatal(name, err)
		}
		cfg, err := configs.Load(configs.Sources{Files: []string{filepath.Join(dir, "proxy.yaml"), filepath.Join(dir, "buckets.yaml")}, EnvFile: filepath.Join(dir, "sluice.env")})
		if err != nil {
			t.Fatal(name, err)
		}
		token := cfg.Admin.Token.Reveal()
		if info, err := os.Stat(filepath.Join(dir, "admin.token")); (err == nil) != (c.tokenMode != 0) || err == nil && info.Mode() != c.tokenMode {
			t.Errorf("%s: the token's file is %v, %v", name, info, err)
		}
		if token == "" || tokens[token] || strings.Contains(out.String(), token) || c.kept != "" && c.kept != token {
			t.Errorf("%s: the token is repeated, printed or replaced: %s", name, &out)
		}
		if warnings := strings.Join(cfg.Warnings, "\n"); strings.Contains(warnings, "admin.token") || (name == "package") != (len(cfg.Admin.Users) == 1) {
			t.Errorf("%s: warnings %q, users %v", name, warnings, cfg.Admin.Users)
		}
		tokens[token] = true
	}
}

func TestInitWithoutAnAdminToken(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var out strings.Builder
	if err := run(t.Context(), []string{"init", "--admin-token=false", "--dir", dir, "sql1"}, &out, &out); err != nil {
		t.Fatal(err)
	}
	cfg, err := configs.Load(configs.Sources{Files: []string{filepath.Join(dir, "proxy.yaml"), filepath.Join(dir, "buckets.yaml")}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "admin.token")); err == nil || cfg.Admin.Token != "" {
		t.Errorf("init has written a token: %s", &out)
	}
}
