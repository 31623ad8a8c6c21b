package tds

import (
	"bytes"
	"reflect"
	"testing"
)

func sampleRecovery() RecoveryData {
	return RecoveryData{
		Initial: RecoveryRecord{
			Database: "app1", Language: "us_english", Collation: []byte{9, 4, 0xD0, 0, 0x34},
			States: []SessionStateValue{{ID: 1, Value: []byte{1, 2}}, {ID: 7, Value: bytes.Repeat([]byte{3}, 300)}},
		},
		Current: RecoveryRecord{Database: "øst", States: []SessionStateValue{{ID: 1, Value: []byte{9}}}},
	}
}

func TestRecoveryData(t *testing.T) {
	d := sampleRecovery()
	b := d.Append(nil)
	got, err := DecodeRecoveryData(b)
	if err != nil || !bytes.Equal(got.Append(nil), b) || !reflect.DeepEqual(got.Initial, d.Initial) || got.Current.Database != "øst" {
		t.Fatalf("%+v, %v", got, err)
	}
	if v, ok := got.State(1); !ok || !bytes.Equal(v, []byte{9}) {
		t.Errorf("the state that has changed is %v, %v", v, ok)
	}
	if v, ok := got.State(7); !ok || len(v) != 300 {
		t.Errorf("the state that has not is %v, %v", v, ok)
	}
	if _, ok := got.State(2); ok {
		t.Error("a state that is not there")
	}
	for n := range b {
		if _, err := DecodeRecoveryData(b[:n]); err == nil {
			t.Errorf("%d of %d bytes were taken for the whole", n, len(b))
		}
	}
	if _, err := DecodeRecoveryData(append(b, 0)); err == nil {
		t.Error("a byte too many was taken")
	}
}

func FuzzRecoveryData(f *testing.F) {
	f.Add(sampleRecovery().Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > maxFuzzInput {
			return
		}
		if d, err := DecodeRecoveryData(b); err == nil {
			checkRoundTrip(t, d, func(d RecoveryData) []byte { return d.Append(nil) }, DecodeRecoveryData)
		}
	})
}
