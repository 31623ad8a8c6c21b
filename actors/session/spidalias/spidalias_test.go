package spidalias

import (
	"encoding/json"
	"slices"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func leased(processes int) *Pool {
	p := NewPool()
	p.Claim(&Others{Processes: processes - 1})
	p.Confirm(&Others{})
	return p
}

func take(t *testing.T, b *Bucket) *Alias {
	t.Helper()
	a, ok := b.Take()
	if !ok {
		t.Fatal("no number is free")
	}
	return &a
}

func TestRoundNumbersComeLast(t *testing.T) {
	b := leased(1).NewBucket()
	for range 1000 {
		if n := take(t, b).Number(); n%50 == 0 || n == 9999 {
			t.Fatalf("got %d while other numbers were free", n)
		}
	}
}

func TestFourDigitsComeFirst(t *testing.T) {
	p := NewPool()
	b, crowded := p.NewBucket(), p.NewBucket()
	b.NoteSessionID(2600)
	crowded.NoteSessionID(4900)
	for i := range FirstHigh - First + 1 {
		if p.Short() {
			p.Claim(&Others{})
			p.Confirm(&Others{})
		}
		if n := take(t, b).Number(); n < First || n < FirstHigh != (i < FirstHigh-First) {
			t.Fatalf("client %d got %d", i, n)
		}
	}
	if p.Short() || p.Scarce() {
		t.Error("the end of the low band counts as a shortage")
	}
	if n := take(t, crowded).Number(); n < FirstHigh || crowded.Lowest() != FirstHigh || b.Lowest() != First {
		t.Errorf("a server with 4,900 sessions got %d", n)
	}
}

func TestBucketGetsEveryNumberOnce(t *testing.T) {
	p := NewPool()
	b, seen := p.NewBucket(), map[uint16]*Alias{}
	for leases := 0; len(seen) < Count; leases++ {
		if leases > 50 {
			t.Fatalf("only %d numbers were handed out", len(seen))
		}
		p.Claim(&Others{})
		p.Confirm(&Others{})
		for a, ok := b.Take(); ok; a, ok = b.Take() {
			if n := a.Number(); n < First || n > Last || seen[n] != nil {
				t.Fatalf("the number %d is out of range, or taken", n)
			}
			seen[a.Number()] = new(a)
		}
	}
	if !p.Short() {
		t.Error("a full pool is not short")
	}
	take(t, p.NewBucket())
	seen[12345].Release()
	seen[12345].Release()
	if n := take(t, b).Number(); n != 12345 {
		t.Errorf("the only free number is %d", n)
	}
}

func TestPassedNumberIsNeverReused(t *testing.T) {
	old, next := leased(1000), NewPool()
	b := old.NewBucket()
	a := take(t, b)
	a.Pass()
	adopted, _ := next.NewBucket().Adopt(a.Number())
	a.Release()
	for other, ok := b.Take(); ok; other, ok = b.Take() {
		if other.Number() == a.Number() {
			t.Fatal("the old process has reused the number")
		}
	}
	h := next.Holdings()
	if _, ok := adopted.bucket.Take(); ok || adopted.Lost() || h.Held() == (Blocks{}) {
		t.Error("the new process must hold the block without handing out its numbers")
	}
	for _, n := range []uint16{a.Number(), 57, Last + 1} {
		if again, _ := adopted.bucket.Adopt(n); !again.Lost() {
			t.Errorf("%d was adopted", n)
		}
	}
	next.Retire(1)
	if _, ok := adopted.bucket.Adopt(Last); ok {
		t.Error("a retired pool has adopted a number")
	}
}

func TestMoveKeepsAFreeNumber(t *testing.T) {
	p := leased(1000)
	from, to := p.NewBucket(), p.NewBucket()
	take(t, to)
	first, second := take(t, from), take(t, from)
	first.MoveTo(to)
	if first.Lost() {
		t.Error("a free number was lost")
	}
	for _, ok := to.Take(); ok; _, ok = to.Take() {
	}
	second.MoveTo(to)
	if !second.Lost() || from.count != 0 {
		t.Error("two clients of a bucket have the same number")
	}
}

func TestSpareBlocksShrinkAsTheFleetGrows(t *testing.T) {
	p := leased(1)
	a := take(t, p.NewBucket())
	p.Claim(&Others{Processes: 9})
	p.Confirm(&Others{})
	h := p.Holdings()
	for in := range bandCount {
		if free, spare, held := p.free(in), p.bands[in].spare, h.Held(); free < spare || free > 2*spare || !held.has(a.index()/blockSize) {
			t.Errorf("%d numbers are free, want about %d", free, spare)
		}
	}
}

func TestHoldingsEncoding(t *testing.T) {
	p := leased(3)
	p.Retire(5)
	want := p.Holdings()
	var got Holdings
	if b, err := json.Marshal(want); err != nil || json.Unmarshal(b, &got) != nil || got != want {
		t.Errorf("the holdings differ after their encoding: %v", err)
	}
	if json.Unmarshal([]byte(`{"held":"AAAA"}`), &got) == nil {
		t.Error("a short bitmap was accepted")
	}
}

func TestSearch(t *testing.T) {
	wide := func(s string) []byte { return tds.AppendUTF16(nil, s) }
	for name, tc := range map[string]struct {
		request []byte
		found   bool
	}{
		"literal":       {wide("DELETE t WHERE id = 12345"), true},
		"in a name":     {wide("SELECT * FROM ##work0012345_a"), true},
		"longer number": {wide("VALUES (112345, 123450, 10012345)"), false},
		"varchar":       {[]byte("\x05\x0012345"), true},
		"int":           {[]byte{0x26, 4, 4, 0x39, 0x30, 0, 0}, true},
		"smallint":      {[]byte{0x26, 2, 2, 0x39, 0x30}, true},
		"bigint":        {[]byte{0x26, 8, 8, 0x39, 0x30, 0, 0, 0, 0, 0, 0}, true},
		"numeric":       {[]byte{0x6C, 5, 9, 0, 5, 1, 0x39, 0x30, 0, 0}, true},
		"float":         {[]byte{0x6D, 8, 8, 0, 0, 0, 0, 0x80, 0x1C, 0xC8, 0x40}, true},
		"other int":     {[]byte{0x26, 4, 4, 0x39, 0x30, 1, 0}, false},
	} {
		for cut := range len(tc.request) + 1 {
			s := Search{Number: 12345, Typed: true}
			s.Add(slices.Clone(tc.request[:cut]), false)
			s.Add(tc.request[cut:], true)
			if s.Found != tc.found {
				t.Errorf("%s, cut at %d: found is %v", name, cut, s.Found)
			}
		}
	}
}

func TestSearchForFourDigits(t *testing.T) {
	for text, found := range map[string]bool{"id = 5123": true, "IN (5123, 7)": true, "id = 51230": false, "id = 15123": false} {
		for _, request := range [][]byte{[]byte(text), tds.AppendUTF16(nil, text)} {
			s := Search{Number: 5123, Typed: true}
			s.Add(request, true)
			if s.Found != found {
				t.Errorf("%q: found is %v", request, s.Found)
			}
		}
	}
}
