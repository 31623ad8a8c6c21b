package configs

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestTextReader(t *testing.T) {
	t.Parallel()
	text := strings.Repeat("łódź,😀\r\n", 2000) // characters span the ends of the reader's buffers
	for name, tt := range map[string]struct {
		data    string
		badLine int
	}{
		"UTF-8":                     {text, 0},
		"UTF-8 with a mark":         {byteOrderMark + text, 0},
		"UTF-16LE":                  {utf16Of(text, false, true), 0},
		"UTF-16BE":                  {utf16Of(text, true, true), 0},
		"UTF-16LE without a mark":   {utf16Of("a"+text, false, false), 1},
		"UTF-16BE without a mark":   {utf16Of("a"+text, true, false), 1},
		"UTF-32":                    {"\xff\xfe\x00\x00a\x00\x00\x00", 1},
		"Windows-1250 with CR":      {"a\rb\r\xb3\xf3d\x9f\r", 3},
		"ANSI appended to UTF-8":    {byteOrderMark + text + "caf\xe9\r\n", 2001},
		"UTF-16 appended to UTF-8":  {text + utf16Of("a\r\n", false, false), 2001},
		"even ANSI after UTF-16":    {utf16Of(text, false, true) + "ab\r\n", 2001},
		"odd ANSI after UTF-16":     {utf16Of(text, false, true) + "abc\r\n", 2001},
		"cut off within a letter":   {text + "\xc5", 2001},
		"damaged by another editor": {text + "caf\ufffd", 2001},
	} {
		for _, r := range []io.Reader{strings.NewReader(tt.data), iotest.OneByteReader(strings.NewReader(tt.data))} {
			got, err := io.ReadAll(NewTextReader(r))
			if tt.badLine == 0 && (err != nil || string(got) != text) {
				t.Errorf("%s: got %d of %d bytes, and %v", name, len(got), len(text), err)
			}
			if tt.badLine > 0 && (!errors.Is(err, ErrEncoding) || !strings.HasPrefix(err.Error(), fmt.Sprintf("line %d ", tt.badLine))) {
				t.Errorf("%s: got %v, want an error for line %d", name, err, tt.badLine)
			}
		}
	}
}

func TestEveryFileInAnotherEncodingIsNamed(t *testing.T) {
	t.Parallel()
	secret, tenants := saveTempFile(t, "secret", "p\xe4ss\r\n"), saveTempFile(t, "tenants.csv", "a,b\nm\xfcller,b\n")
	file := saveTempFile(t, "a.yaml", "buckets: [{id: b, host: h, max_connections: 5, username: u, password_file: '"+secret+"'}]\n"+
		"directory: {file: '"+tenants+"'}")
	for _, lenient := range []bool{false, true} {
		_, err := Load(Sources{Files: []string{file}, Lenient: lenient})
		wantProblem(t, err, file, "buckets[0].password_file", secret, encodingError(1).Error())
		wantProblem(t, err, tenants, "", "", encodingError(2).Error())
	}
}

func TestBinarySecretsAreNotDecoded(t *testing.T) {
	t.Parallel()
	secret := saveTempFile(t, "secret", "p\xe4ss\r\n")
	c := mustParse(t, oneBucket, "redis: {addr: 'r:1', password_file: '"+secret+"'}\nadmin: {token_file: '"+secret+"'}", gossipKey)
	if c.Redis.Password != "p\xe4ss" || c.Admin.Token != "p\xe4ss" {
		t.Errorf("Redis password %q, token %q", c.Redis.Password.Reveal(), c.Admin.Token.Reveal())
	}
	for _, data := range []string{byteOrderMark + "p\xe4ss", utf16Of("pass", false, false)} {
		_, err := ReadSecretFile(saveTempFile(t, "secret", data))
		if !errors.Is(err, ErrEncoding) {
			t.Errorf("%q: got %v", data, err)
		}
	}
}

func TestCertificateInUTF16WithoutAMark(t *testing.T) {
	t.Parallel()
	_, cert, _ := pemPair(t)
	_, err := LoadCertificates(saveTempFile(t, "ca.pem", cert+utf16Of(cert, false, false)))
	if !errors.Is(err, ErrEncoding) {
		t.Errorf("got %v", err)
	}
}
