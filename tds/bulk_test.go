package tds

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"strings"
	"testing"
)

func fromHex(t testing.TB, s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func bulkSampleColumns() []Column {
	return []Column{
		{Name: "d", Type: TypeInfo{ID: TypeDecimalN, Size: 17, Precision: 18}},
		{Name: "s", UserType: 0x100, Type: TypeInfo{ID: TypeBigVarBinary, Size: 9}},
		{Name: "m", Type: TypeInfo{ID: TypeBigVarBinary, Size: Max}},
		{Name: "i", Type: TypeInfo{ID: TypeImage, Size: 9}, Table: []string{"t"}},
	}
}

func bulkSampleResponse(t testing.TB) []byte {
	b := AppendColMetadata(nil, bulkSampleColumns(), V74)
	b = append(b, fromHex(t, "d1 050107000000 0100aa 0200000000000000 01000000bb 01000000cc 00000000 02 1234 0102030405060708 01000000dd")...)
	b = append(b, fromHex(t, "d2 0f")...)
	b = append(b, fromHex(t, "d2 0b 0000000000000000 00000000")...)
	return Done{Status: DoneCount, Count: 3}.Append(b, V74)
}

func TestRowsAreNormalizedForABulkLoad(t *testing.T) {
	r, err := DecodeResponse(bulkSampleResponse(t), V74, false)
	if err != nil || len(r.Sets) != 1 || r.Sets[0].Len() != 3 || r.Count != 3 || r.Failed {
		t.Fatalf("%+v, %v", r, err)
	}
	var got []byte
	for row := range r.Sets[0].Rows() {
		got = AppendBulkRow(got, row)
	}
	want := fromHex(t, "d1 09010700000000000000 0100aa feffffffffffffff 02000000bbcc 00000000 10"+strings.Repeat("ff", 24)+"01000000dd"+
		"d1 00 ffff ffffffffffffffff 00"+
		"d1 00 ffff feffffffffffffff 00000000 00")
	if !bytes.Equal(got, want) {
		t.Errorf("got  %x\nwant %x", got, want)
	}
}

func TestBulkColumns(t *testing.T) {
	columns := bulkSampleColumns()
	if got, want := AppendBulkColumns(nil, "t", columns[3:], V74, true), fromHex(t, "81 0100 0000 00000000 0000 2209000000 01007400 016900"); !bytes.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
	for _, v := range []Version{V71, V74} {
		b := AppendBulkColumns(nil, "t", columns, v, false)[1:]
		if got, n, err := DecodeBulkColumns(b, v); err != nil || n != len(b) || !reflect.DeepEqual(got, columns) {
			t.Errorf("%v: %+v, %d, %v", v, got, n, err)
		}
	}
}

func FuzzBulkFromResponse(f *testing.F) {
	f.Add(bulkSampleResponse(f))
	f.Add(AppendBulkColumns(nil, "t", bulkSampleColumns(), V74, false)[1:])
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > maxFuzzInput {
			return
		}
		if _, n, err := DecodeBulkColumns(b, V74); err == nil && n > len(b) {
			t.Fatalf("read %d of %d bytes", n, len(b))
		}
		r, _ := DecodeResponse(b, V74, false)
		for _, set := range r.Sets {
			n := 0
			for row := range set.Rows() {
				AppendBulkRow(nil, row)
				n++
			}
			if n != set.Len() {
				t.Fatalf("%d of %d rows", n, set.Len())
			}
		}
	})
}
