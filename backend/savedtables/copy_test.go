package savedtables

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"reflect"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func smallCopy() *Copy {
	const storedRow = "\x01\x02\x00\xfd\xff\xd1\x07" // a DEFLATE block without compression
	return &Copy{format: Format{tds.V74, true}, tables: []savedTable{
		{name: "#t", create: "C", load: "L", index: "I", columns: "M", chunks: []chunk{{rows: 1, size: 2, data: storedRow}}, digest: [32]byte{9}},
	}}
}

func withChecksum(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(bytes.Clone(b), crc32.ChecksumIEEE(b))
}

// Another version of Sluice reads this encoding, so it must not change.
func TestEncodingVersion1(t *testing.T) {
	body, _ := hex.DecodeString("0101" + "848080a007" + "01" + "022374" + "0143" + "014c" + "0149" + "014d" + "2009" + strings.Repeat("00", 31) + "01" + "0102" + "07010200fdffd107")
	want := withChecksum(body)
	if got, _ := smallCopy().AppendBinary([]byte("x")); !bytes.Equal(got[1:], want) {
		t.Fatalf("got %x, want %x", got[1:], want)
	}
	c, err := Decode(want)
	if err != nil || !reflect.DeepEqual(c, smallCopy()) {
		t.Fatalf("%#v, %v", c, err)
	}
	if rows, err := c.tables[0].chunks[0].appendRows(nil); err != nil || string(rows) != "\xd1\x07" {
		t.Errorf("%x, %v", rows, err)
	}
	for i := range want {
		damaged := bytes.Clone(want)
		damaged[i] ^= 1
		for _, b := range [][]byte{damaged, want[:i], withChecksum(body[:min(i, len(body)-1)])} {
			if _, err := Decode(b); !errors.Is(err, ErrEncoding) {
				t.Errorf("%x: got %v", b, err)
			}
		}
	}
}

func FuzzDecode(f *testing.F) {
	seed, _ := smallCopy().AppendBinary(nil)
	f.Add(seed[:len(seed)-crc32.Size])
	f.Fuzz(func(t *testing.T, body []byte) {
		c, err := Decode(withChecksum(body))
		if err != nil {
			return
		}
		encoded, _ := c.AppendBinary(nil)
		if again, err := Decode(encoded); err != nil || !reflect.DeepEqual(again, c) {
			t.Fatalf("the copy has changed: %v", err)
		}
		size := 0
		for _, table := range c.tables {
			for _, k := range table.chunks {
				rows, _ := k.appendRows(nil)
				size += len(rows)
			}
		}
		if size > MaxBytes {
			t.Fatalf("%d bytes", size)
		}
	})
}

// replay is a Server that repeats recorded responses, so that benchmarks measure only this package.
type replay struct {
	from      Server
	responses [][]byte
	next      int
}

func (r *replay) Run(ctx context.Context, q Request) ([]byte, bool, error) {
	if r.next == len(r.responses) {
		payload, _, err := r.from.Run(ctx, q)
		if err != nil {
			return nil, false, err
		}
		r.responses = append(r.responses, payload)
	}
	r.next++
	return r.responses[r.next-1], false, nil
}

func BenchmarkSelfCheck(b *testing.B) {
	_, e := embedded(b)
	s := connect(b, e, tds.V71)
	for b.Loop() {
		s.requests = nil
		if err := s.conn().SelfCheck(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(len(s.requests)), "requests")
}

// BenchmarkTables measures saves and restores, with the embedded server and without it.
func BenchmarkTables(b *testing.B) {
	_, e := embedded(b)
	for _, shape := range []struct{ tables, rows int }{{1, 100}, {1, 1000}, {1, 10000}, {1, 100000}, {6, 100}, {60, 100}} {
		s := connect(b, e, tds.V71)
		for i := range shape.tables {
			s.exec(fill(fmt.Sprint("#t", i), shape.rows))
		}
		saved := s.mustSave(Options{})
		save := func(c Conn) error {
			_, err := c.save(b.Context(), Options{})
			return err
		}
		restore := func(c Conn) error {
			s.direct.status = tds.StatusReset
			return c.Restore(b.Context(), saved)
		}
		measure := func(name string, alone bool, step func(Conn) error) {
			b.Run(fmt.Sprintf("%s/%dx%d", name, shape.tables, shape.rows), func(b *testing.B) {
				c, recorded := s.direct.open(), &replay{from: &s.direct}
				if alone {
					c.Server = recorded
					_ = step(c) // an error recurs below
				}
				b.ReportAllocs()
				for b.Loop() {
					recorded.next = 0
					if err := step(c); err != nil {
						b.Fatal(err)
					}
				}
				s.direct.status = 0
				b.ReportMetric(float64(saved.Size()), "B/copy")
			})
		}
		measure("save", false, save)
		measure("save-alone", true, save)
		measure("restore", false, restore)
		measure("restore-alone", true, restore)
	}
}
