package tds

import (
	"bytes"
	"testing"
)

func TestSetTransaction(t *testing.T) {
	body := []byte("select")
	trace := cat(le32(26), le16(3), make([]byte, 20))
	own := cat(le32(18), le16(2), make([]byte, 8), le32(1))
	for _, tc := range []struct {
		name  string
		b     []byte
		found bool
	}{
		{"as drivers send it", AppendAllHeaders(nil, 7, V74), true},
		{"behind another", cat(le32(4+26+18), trace, own), true},
		{"none", cat(le32(4+26), trace), false},
		{"empty", le32(4), false},
	} {
		b := append(bytes.Clone(tc.b), body...)
		if got := SetTransaction(b, 0x8899); got != tc.found {
			t.Errorf("%s: %v", tc.name, got)
		}
		h, err := DecodeAllHeaders(b, V74)
		if err != nil || (h.Transaction == 0x8899) != tc.found || string(b[h.Size:]) != string(body) {
			t.Errorf("%s: %+v, %v", tc.name, h, err)
		}
	}
	for n := range 22 { // a truncated block must not cause a panic
		SetTransaction(AppendAllHeaders(nil, 7, V74)[:n], 1)
	}
}
