package keeper

import (
	"errors"
	"testing"
	"time"

	"sluice.internal/sluice.git/limits"
)

func TestStatus(t *testing.T) {
	s := StatusOf(limits.BucketView{Owned: 7, Open: 5, InUse: 4, Waiting: 3, Oldest: 1500 * time.Millisecond, Spare: 2, Borrowed: 1, Lent: 6, Tenants: 8, Keys: 9, Kept: 3, Stalled: time.Second, Reserve: limits.ReserveFree})
	if want := (Status{7, 5, 4, 3, 1500, 2, 1, 6, 8, 9, 3, 1000, 1, 0}); s != want {
		t.Errorf("got %+v, want %+v", s, want)
	}
	s.Paused = 2
	if got, err := DecodeStatus(s.Encode()); err != nil || got != s {
		t.Errorf("decoded %+v, %v", got, err)
	}
	if got, err := DecodeStatus([]byte("[7,5,4,3,1500,2,1,6,8,9,3,1000,1,2,99]")); err != nil || got != s {
		t.Errorf("of a later version: %+v, %v", got, err)
	}
	if got, want := s.need(), (limits.Need{Slots: 7, Tenants: 8, Keys: 9, Kept: 3, Owned: 7, Usable: 2, Waited: 1500 * time.Millisecond, Stalled: time.Second, Reserve: limits.ReserveFree}); got != want {
		t.Errorf("the need is %+v, want %+v", got, want)
	}
	for _, bad := range []string{
		"", "[]", "{}", "null", "[1,2,3,4,5,6,7,8,9,10,11,12,13]", "[1,2,3,4,5,6,7,8,9,10,11,12,13,-1]", "[1,2,3,4,5,6,7,8,9,10,11,12,13,1.5]", `["1",2,3,4,5,6,7,8,9,10,11,12,13,1]`,
	} {
		if _, err := DecodeStatus([]byte(bad)); !errors.Is(err, errStatus) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func FuzzStatus(f *testing.F) {
	f.Add(Status{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14}.Encode())
	f.Add([]byte("[1,2,3,4,5,6,7,8]"))
	f.Add([]byte("[99999999999999999999,0,0,0,0,0,0,0]"))
	f.Add([]byte("null"))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := DecodeStatus(b)
		if err != nil {
			if !errors.Is(err, errStatus) {
				t.Errorf("%v is not ErrStatus", err)
			}
			return
		}
		if again, err := DecodeStatus(s.Encode()); err != nil || again != s {
			t.Errorf("%+v became %+v, %v", s, again, err)
		}
	})
}
