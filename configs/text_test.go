package configs

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

func utf16Of(text string, big, mark bool) string {
	units := utf16.Encode([]rune(text))
	if mark {
		units = append([]uint16{0xfeff}, units...)
	}
	var b strings.Builder
	for _, u := range units {
		if big {
			b.Write([]byte{byte(u >> 8), byte(u)})
		} else {
			b.Write([]byte{byte(u), byte(u >> 8)})
		}
	}
	return b.String()
}

// Windows editors save text in several encodings.
func TestEncodings(t *testing.T) {
	text := "buckets:\r\n  - {id: b1, host: db, database: Zürich, max_connections: 5}\r\n"
	for name, data := range map[string]string{
		"UTF-8": text, "with a mark": "\ufeff" + text,
		"UTF-16LE": utf16Of(text, false, true), "UTF-16BE": utf16Of(text, true, true),
		"CR": strings.ReplaceAll(text, "\n", ""),
	} {
		if c := mustParse(t, data); c.Buckets[0].Database != "Zürich" {
			t.Errorf("%s: the database is %q", name, c.Buckets[0].Database)
		}
	}
	_, err := parse(t, strings.ReplaceAll(text, "ü", "\xfc"))
	wantProblem(t, err, "a.yaml", "", "", encodingError(2).Error())
}

// PowerShell's > writes UTF-16.
func TestSecretFileOfWindows(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	for _, data := range []string{"\ufeffpäss\r\n", utf16Of("päss\r\n", false, true), "päss"} {
		if err := os.WriteFile(file, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := readValueFile(file, true); got != "päss" || err != nil {
			t.Errorf("%q is read as %q, %v", data, got, err)
		}
	}
}

func TestCopiedText(t *testing.T) {
	for _, tt := range []struct{ yaml, key, want string }{
		{"proxy:\n\tlisten_port: 1\n", "", "line 2 is indented with a tab"},
		{"x-a: \"1\n\t2\"\nproxy: [1\n", "", "did not find expected"}, // that tab is allowed
		{"proxy:\n  listen_addr: 127.0.0.1\n\u00a0 listen_port: 1\n", "", "line 3"},
		{"proxy:\n  listen\u00a0port: 1\n", "", "line 2 has a non-ASCII space character"},
		{"```yaml\nproxy:\n  listen_port: 1\n```\n", "", "line 1: found character"},
		{"proxy:\n  listen_port:\u00a01\n", "proxy", "after the colon"},
		{"proxy:\n  listen_port: 1\nbuckets:\n  – id: b1\n    host: h\n", "", "line 5: a value cannot contain a colon"},
		{"; a comment\nproxy:\n  listen_port: 1\n", "", "line 1 is not a key"},
		{"// a comment\nproxy:\n  listen_port: 1\n", "", "line 1 is not a key"},
		{"[proxy]\nlisten_port = 1\n", "", "line 2: "},
		{"proxy：\n  listen_port: 1\n", "", "line 1 is not a key"},
		{"tls:\n  cert_file: \"C:\\certs\\node.pem\"\n", "", "line 2 has a \\ in double"},
		{"proxy:\n  listen_port: 1\n   metrics_port: 2\n", "", "line 3: "},
		{"proxy:\n  listen_port:1\n", "proxy", "a colon and a space"},
		{"proxy:\n  listen_port = 1\n", "proxy", "a colon and a space"},
		{"proxy:\n  listen_port:\u00a01\n  metrics_port: 2\n", "", "line 2 has a non-ASCII space character after the colon"},
		{"redis:\n  password: “sec: secret”\n", "", "line 2: "},
		{"x-a:\n  - id: a\n    b: 1\n- id: c\n", "", "line 4: "},
		{"x-a:\n  - id: a\n    b: 1\n   - id: c\n", "", "line 4: "},
		{"x-a:\n  - id: a\n   b: 1\n", "", "line 3: "},
		{"x-a:\n- id: a\n  b: 1\n- c\nx-b:\n    c: 2\n  d: 3\n", "", "line 7: "},
		{"proxy:\n  a: 1\n  b:\u00a01\n\n  c: 2\n", "", "line 3 has a non-ASCII space character after the colon"},
		{"proxy:\n  a:\u00a01\n\n  # b\n  c: 2\n", "", "line 2 has a non-ASCII space character after the colon"},
		{"proxy:\n  a: 1\n  b:1\n\n  c: 2\n", "", "line 3: a key must be followed by a colon and a space"},
		{"x-a: \"1\n\t2\"\nx-b: \"\\n\"\nx-c:\n  a: 1\n\tb: 2\n", "", "line 6 is indented with a tab"},
		{"x-a: \"\\n\"\nx-b: \"C:\\Users\"\n", "", "line 2 has a \\ in double"},
		{"x-a: 1\nx-b: 'secret\nx-c: 2\n", "", "line 2: the quotation mark is not closed"},
		{"x-a: 1\nx-b: [1\nx-c: 2\n", "", "that begins on line 2"},
		{"x-a: 1\nx-b: *secret\n", "", "line 2: invalid anchor or tag; a value that begins with a special character needs quotation marks"},
		{"x-a: 1\nx-b: @secret\n", "", "needs quotation marks"},
		{"x-a: é\nx-b: 1\nx-c: \x01\n", "", "line 3: control characters"},
		{"proxy:\n  a: 1\n\u00a0\u00a0b: 1\n  c: 2\n", "", "line 3 is indented with a non-ASCII space"},
		{"x-a: 1\n---\nx-b: 2\n", "", "line 2: more than one"},
		{"redis: {password: “secret”}", "redis.password", "not “"},
		{"log: {level: ‘info’}", "log.level", "not ‘"},
		{"proxy: {instance_id: node\u00a0}", "proxy.instance_id", "non-ASCII space"},
	} {
		_, err := parse(t, oneBucket, tt.yaml)
		wantProblem(t, err, "b.yaml", tt.key, "", tt.want)
		if err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("the error shows a password: %v", err)
		}
	}
	if c := mustParse(t, oneBucket, "redis: {addr: 'r:1', password: '“meant”'}", gossipKey); c.Redis.Password != "“meant”" {
		t.Error("quotation marks within others are part of the text")
	}
}

// Version 4 of the parser rejects or changes these values.
func TestLenientSyntaxKeepsItsMeaning(t *testing.T) {
	for text, want := range map[string]string{
		"redis: {addr: 'r:1', password: a:}":             "a:",
		"redis: {addr: 'r:1', password: -}":              "-",
		"redis:\n  addr: r:1\n  password: 'a'#comment\n": "a",
		"redis:\n  addr: r:1\n  password: \"a\\'b\"\n":   "a'b",
	} {
		if got := mustParse(t, oneBucket, text, gossipKey).Redis.Password.Reveal(); got != want {
			t.Errorf("%s: the password is %q", text, got)
		}
	}
}

// Earlier releases accepted values with copy-and-paste errors, so a node that runs with one must be
// able to restart.
func TestCopiedTextOfARunningNode(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a.yaml")
	load := func(text string) (*Config, error) {
		t.Helper()
		if err := os.WriteFile(file, []byte(oneBucket+gossipKey+text), 0o600); err != nil {
			t.Fatal(err)
		}
		return Load(Sources{Files: []string{file}, Lenient: true})
	}
	c, err := load("proxy: {instance_id: “node-1”}\nredis: {addr: 'r:1', password: hunter2\u00a0}\nx-notes: {“of\u00a0us”: «here»}")
	if err != nil {
		t.Fatal(err)
	}
	if c.Proxy.InstanceID != "“node-1”" || c.Redis.Password != "hunter2\u00a0" {
		t.Errorf("it is %q now, and the password another", c.Proxy.InstanceID)
	}
	if !hasWarning(c, "proxy.instance_id: must be in straight") || !hasWarning(c, "redis.password: begins or ends") || hasWarning(c, "hunter2") || hasWarning(c, "x-notes") {
		t.Errorf("warnings %q", c.Warnings)
	}
	_, err = load("log: {level: ‘info’}")
	wantProblem(t, err, file, "log.level", "", "not ‘")
}

func TestTimesAsPeopleWriteThem(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"30 s": 30 * time.Second, "30\u00a0s": 30 * time.Second, "5min": 5 * time.Minute, "5 minutes": 5 * time.Minute, "1d": 24 * time.Hour,
		"1 day 2 hours": 26 * time.Hour, "1.5h": 90 * time.Minute, "2 weeks": 336 * time.Hour, "10 Sec": 10 * time.Second, "250 msec": 250 * time.Millisecond,
		"1h30m": 90 * time.Minute, "0.5": 500 * time.Millisecond, "-1s": -time.Second,
	} {
		if got, err := parseDuration(text); got != want || err != nil {
			t.Errorf("%q is %s, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "s", "5M", "5 months", "1,5h", "5 m s", "10000000 weeks", "ten", "5 ss"} {
		if got, err := parseDuration(text); err == nil {
			t.Errorf("%q is taken for %s", text, got)
		}
	}
	if c := mustParse(t, oneBucket, "log: {level: INFO, format: Text}"); c.Log.Level != "info" || c.Log.Format != "text" {
		t.Errorf("the log is %v", c.Log)
	}
}

func TestPasswordsWithASharp(t *testing.T) {
	for yaml, want := range map[string]bool{
		"redis: {addr: 'r:1'}\nadmin:\n  token: abcdefgh #def\n":    true,
		"redis: {addr: 'r:1'}\nadmin:\n  token: 'abcdefgh' # def\n": false,
		"redis: {addr: 'r:1'}\nadmin:\n  token: abcdefgh#def\n":     false,
		"redis: {addr: 'r:1'}\nadmin:\n  token: # none\n":           false,
		"admin:\n  token: #abcdefgh\n":                              true,
		"log: {level: warning} # not info\n":                        false,
	} {
		c := mustParse(t, oneBucket+gossipKey, yaml)
		if got := hasWarning(c, "admin.token: is cut off at the #"); got != want || hasWarning(c, "abc") {
			t.Errorf("%s: %q", yaml, c.Warnings)
		}
	}
}

func TestWordsOfOthers(t *testing.T) {
	for yaml, want := range map[string]string{
		"buckets: [{id: b, host: h, max_connections: 5, user: u}]":      "username",
		"buckets: [{id: b, host: h, max_connections: 5, pwd: u}]":       "password",
		"buckets: [{id: b, server: h, max_connections: 5}]":             "host",
		"buckets: [{id: b, host: h, max_pool_size: 5}]":                 "max_connections",
		"buckets: [{id: b, host: h, max_connections: 5, pool_mode: s}]": "pooling",
		"buckets: [{id: b, host: h, max_connections: 5, hots: u}]":      "host",
		"bucket: [{id: b, host: h, max_connections: 5}]":                "buckets",
	} {
		if _, err := parse(t, yaml); err == nil || !strings.Contains(err.Error(), "did you mean "+want+"?") {
			t.Errorf("%s: %v, and not %s", yaml, err, want)
		}
	}
}

// Keys that an unparsable file may contain are not reported as missing.
func TestOneMistakeForAFileThatIsNoYAML(t *testing.T) {
	_, err := parse(t, "default_bucket: b1\n", "buckets:\n\t- id: b1\n")
	var e *Error
	if !errors.As(err, &e) || len(e.Problems) != 1 {
		t.Errorf("%v", err)
	}
}
