package credential

import (
	"runtime"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

type expiring struct {
	Password
	at time.Time
}

func (e expiring) Expires() time.Time { return e.at }

var noon = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

func TestHolderKeepsTheCredentialThatLastsLongest(t *testing.T) {
	h := new(Holders).Of("b", Identity{Key: "k"})
	want := func(c Credential, now time.Time) {
		t.Helper()
		if got, _ := h.Newest(now); got != c {
			t.Fatalf("the holder has %v, want %v", got, c)
		}
	}
	early, late := expiring{at: noon.Add(time.Minute)}, expiring{at: noon.Add(time.Hour)}
	want(nil, noon)
	h.Keep(early, Digest{1})
	h.Keep(late, Digest{2})
	h.Keep(early, Digest{1})
	want(late, noon)

	h.Refused(Digest{3}) // not the current credential: a forged token, for example
	h.Keep(early, Digest{1})
	want(late, noon)

	h.Refused(Digest{2})
	h.Keep(early, Digest{1})
	want(early, noon)
	want(nil, early.at)
}

func TestHoldersAreSharedOnlyWithinAnIdentityAndBucket(t *testing.T) {
	var hs Holders
	id := Identity{Name: "a@x", Key: "k"}
	h := hs.Of("b", id)
	runtime.GC()
	if hs.Of("b", id) != h {
		t.Error("one identity has two holders")
	}
	if hs.Of("c", id) == h || hs.Of("b", Identity{Name: "a@x", Key: "l"}) == h || hs.Of("b", Identity{Name: "b@x", Key: "k"}) == h {
		t.Error("another bucket, key or name has the same holder")
	}
	testwait.Until(t, "unreferenced holders are dropped", func() bool {
		runtime.GC()
		return hs.Len() == 0
	})
}

func TestRetireAt(t *testing.T) {
	for left, want := range map[time.Duration]time.Duration{time.Hour: 59 * time.Minute, 40 * time.Second: 30 * time.Second, -time.Second: -time.Second} {
		if got := RetireAt(noon, noon.Add(left)).Sub(noon); got != want {
			t.Errorf("with %v left, a connection is retired after %v, want %v", left, got, want)
		}
	}
}

// Len returns the number of Holders, including unreferenced ones that have not been collected yet.
func (hs *Holders) Len() int {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return len(hs.live)
}
