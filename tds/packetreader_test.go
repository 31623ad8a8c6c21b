package tds

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"
)

func TestPacketReader(t *testing.T) {
	first := AppendMessage(nil, PacketSQLBatch, 0, 0, 512, make([]byte, 1000)) // a message of two packets
	second := AppendMessage(nil, PacketRPC, StatusReset, 0, 1024, make([]byte, 1016))
	all := append(bytes.Clone(first), second...)
	for name, src := range map[string]io.Reader{
		"at once": bytes.NewReader(all), "byte by byte": iotest.OneByteReader(bytes.NewReader(all)),
		"data with the end": iotest.DataErrReader(bytes.NewReader(all)),
	} {
		r := NewPacketReader(src, 512)
		var got []byte
		for i, want := range []int{512, 1000 - 504 + HeaderSize, 1024} {
			if i == 2 {
				r.Resize(1024)
			}
			h, p, err := r.Next()
			if err != nil || h.Length != want || len(p) != want {
				t.Fatalf("%s: packet %d is %+v with %d bytes, %v", name, i, h, len(p), err)
			}
			got = append(got, p...)
		}
		if _, _, err := r.Next(); !bytes.Equal(got, all) || !errors.Is(err, io.EOF) {
			t.Errorf("%s: the stream ends with %v, the packets are the same: %v", name, err, bytes.Equal(got, all))
		}
	}
	for name, c := range map[string]struct {
		stream []byte
		want   error
	}{
		"larger than the buffer": {second, ErrPacketSize},
		"no packet":              {make([]byte, HeaderSize), ErrPacketLength},
		"cut in a header":        {first[:5], io.ErrUnexpectedEOF},
		"cut in a packet":        {first[:100], io.ErrUnexpectedEOF},
	} {
		if _, _, err := NewPacketReader(bytes.NewReader(c.stream), 512).Next(); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
