package configs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// secretFile writes a file and returns its path.
func secretFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Every secret can be read from a file, named by either a key or an environment
// variable.
func TestEverySecretFromFile(t *testing.T) {
	keys := map[string]bool{}
	for _, k := range Keys() {
		keys[k.Path] = true
	}
	for _, k := range Keys() {
		if k.Secret && !keys[k.Path+fileSuffix] {
			t.Errorf("%s has no %s%s", k.Path, k.Path, fileSuffix)
		}
	}
	name := func(secret string) string { return secretFile(t, secret+"\n") }
	t.Setenv("SLUICE_REDIS_PASSWORD_FILE", name("of redis"))
	t.Setenv("SLUICE_BUCKETS_B1_PASSWORD_FILE", name("of b1"))
	t.Setenv("SLUICE_BUCKETS_B1_USERNAME_FILE", name("warm"))
	t.Setenv("SLUICE_REDIS_USERNAME_FILE", name("node"))
	c := mustParse(t, `
admin: {token_file: "`+name("the token of admin")+`", users: [{user: ops, password_file: "`+name("of ops")+`", roles: [stats]}]}
auth: {users: [{user: a, password_file: "`+name("of a")+`", backend_user: b, backend_password_file: "`+secretFile(t, " of b \r\n")+`"}]}
buckets: [{id: b1, host: db, max_connections: 5}]
`)
	b, _ := c.Bucket("b1")
	for _, x := range [][2]string{
		{c.Redis.Password.Reveal(), "of redis"},
		{b.Password.Reveal(), "of b1"},
		{b.Username, "warm"},
		{c.Redis.Username, "node"},
		{c.Admin.Token.Reveal(), "the token of admin"},
		{c.Admin.Users[0].Password.Reveal(), "of ops"},
		{c.Auth.Users[0].Password.Reveal(), "of a"},
		{c.Auth.Users[0].BackendPassword.Reveal(), " of b "},
	} {
		if x[0] != x[1] {
			t.Errorf("got %q, want %q", x[0], x[1])
		}
	}
	if hasWarning(c, "SLUICE_") {
		t.Errorf("warnings: %q", c.Warnings)
	}
}

// The source of higher precedence wins, whether it gives a value or a file.
func TestSecretFileAndText(t *testing.T) {
	file := secretFile(t, "from the file\n")
	c := mustParse(t, oneBucket+"redis: {password: text}", "redis: {password_file: "+file+"}")
	if got := c.Redis.Password.Reveal(); got != "from the file" {
		t.Errorf("a later file's password_file does not win: %q", got)
	}
	c = mustParse(t, oneBucket+"redis: {password_file: "+file+"}", "redis: {password: text}")
	if got := c.Redis.Password.Reveal(); got != "text" {
		t.Errorf("a later file's password does not win: %q", got)
	}
	t.Setenv("SLUICE_REDIS_PASSWORD", "from the environment")
	c = mustParse(t, oneBucket+"redis: {password_file: "+file+"}")
	if got := c.Redis.Password.Reveal(); got != "from the environment" {
		t.Errorf("the environment does not win: %q", got)
	}
}

func TestSecretFileMistakes(t *testing.T) {
	good := secretFile(t, "hunter2")
	bucket := func(keys string) string {
		return "buckets: [{id: b1, host: db, max_connections: 5, username: u, " + keys + "}]"
	}
	for _, tc := range []struct{ text, want string }{
		{bucket("password_file: /nowhere/at/all"), "buckets[0].password_file = \"/nowhere/at/all\": must be a file that contains only the secret"},
		{bucket("password_file: " + secretFile(t, "\n")), "the file is empty"},
		{bucket("password_file: " + secretFile(t, "hunter2\nhunter3\n")), "more than one line"},
		{bucket("password_file: " + secretFile(t, strings.Repeat("hunter2", maxSecretFile))), "too large"},
		{bucket("password_file: " + t.TempDir()), "is a directory"},
		{bucket("password: hunter2, password_file: " + good), "cannot be used together with password"},
		{oneBucket + "admin: {users: [{user: ops, roles: [stats], password_file: /nowhere}]}", "admin.users[0].password_file"},
	} {
		_, err := parse(t, tc.text)
		if err == nil || !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "hunter") || strings.Contains(err.Error(), "problems:") {
			t.Errorf("got %v, want %q alone", err, tc.want)
		}
	}
	t.Setenv("SLUICE_REDIS_USERNAME", "u")
	t.Setenv("SLUICE_REDIS_USERNAME_FILE", good)
	t.Setenv("SLUICE_PROXY_LISTEN_PORT_FILE", "/nowhere")
	_, err := parse(t, oneBucket)
	for _, want := range []string{"together with SLUICE_REDIS_USERNAME", "SLUICE_PROXY_LISTEN_PORT_FILE: proxy.listen_port"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A password that YAML parses as a tag or an anchor must not silently become empty.
func TestSwallowedPassword(t *testing.T) {
	for _, password := range []string{"!hunter2", "&hunter2", "!hunter2 x", "!", "! hunter2", "!!hunter2"} {
		for _, text := range []string{
			"buckets:\n  - id: b1\n    host: db\n    max_connections: 5\n    username: u\n    password: " + password,
			oneBucket + "redis:\n  password: " + password,
			oneBucket + "redis.password: " + password,
			oneBucket + "admin:\n  users:\n    - user: ops\n      roles: [stats]\n      password: " + password,
		} {
			_, err := parse(t, text)
			if err == nil || !strings.Contains(err.Error(), "password: must be in quotation marks") || strings.Contains(err.Error(), "hunter") || strings.Contains(err.Error(), "problems:") {
				t.Errorf("%s: %v", text, err)
			}
		}
	}
	c := mustParse(t, oneBucket+`
x-secrets: {one: &one "!hunter2"}
redis: {password: *one, sentinel_password: &two hunter3}
admin: {token: *two}
`)
	if c.Redis.Password.Reveal() != "!hunter2" || c.Admin.Token.Reveal() != "hunter3" {
		t.Errorf("anchors no longer work: %q, %q", c.Redis.Password.Reveal(), c.Admin.Token.Reveal())
	}
}
