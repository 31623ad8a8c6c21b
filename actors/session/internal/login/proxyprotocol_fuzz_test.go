package login

import (
	"bytes"
	"testing"

	"github.com/pires/go-proxyproto"

	"sluice.internal/sluice.git/tds"
)

// Whatever a PROXY header contains, no byte after its end is read.
func FuzzProxyHeader(f *testing.F) {
	for _, s := range []string{
		"PROXY TCP4 192.0.2.7 192.0.2.1 4711 1433\r\n\x12\x01", "PROXY UNKNOWN\r\n", "PROXY \n", "\x12\x01\x00\x2f\x00\x00\x01\x00",
		string(proxyproto.SIGV2) + "\x21\x11\x00\x0c\xc0\x00\x02\x07\xc0\x00\x02\x01\x12\x67\x05\x99\x12", string(proxyproto.SIGV2) + "\x20\x00\xff\xff",
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) < tds.HeaderSize {
			return
		}
		rest := bytes.NewReader(b[tds.HeaderSize:])
		header, err := readProxyHeader(b[:tds.HeaderSize:tds.HeaderSize], rest)
		if err != nil {
			return
		}
		if header == nil {
			if bytes.HasPrefix(b, proxyproto.SIGV1) || bytes.HasPrefix(b, proxyproto.SIGV2) || rest.Len() != len(b)-tds.HeaderSize {
				t.Fatalf("%q is taken for the client's own bytes", b)
			}
			return
		}
		if !bytes.Equal(header, b[:len(header)]) || rest.Len() != len(b)-len(header) {
			t.Fatalf("%q: read %q, %d bytes are left", b, header, rest.Len())
		}
		if i := bytes.IndexByte(header, '\n'); header[0] == 'P' && i >= tds.HeaderSize && i != len(header)-1 {
			t.Fatalf("read past the line: %q", header)
		}
	})
}
