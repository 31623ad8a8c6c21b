package liveness

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

const timeout = 40 * time.Second

// peer is a Client whose machine has been silent since its start.
type peer struct {
	*Watchdog
	mu         sync.Mutex
	mark       WatchState
	need       Need
	calls      int // socket calls
	vanishedAt time.Duration
	start      time.Time
}

func (p *peer) CheckLink(v *Visit) Verdict {
	p.mu.Lock()
	defer p.mu.Unlock()
	return v.Check(&p.mark, nil, p.need)
}

func (p *peer) Vanished() { p.change(func() { p.vanishedAt = time.Since(p.start) }) }

func (p *peer) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *peer) request() { p.change(func() { p.Heard(p, &p.mark) }) }

// leave ends the client, and checks that the timer stops.
func (p *peer) leave(t *testing.T) {
	p.change(func() { p.need = NotNeeded })
	testwait.Pause(t.Context(), 3*visitInterval)
	if p.isArmed() {
		t.Error("the timer runs without clients")
	}
}

func (w *Watchdog) isArmed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.armed
}

func newPeer(need Need, s Silence) *peer {
	p := &peer{need: need, start: time.Now()}
	p.Watchdog = &Watchdog{
		timeout: timeout,
		silenceOf: func(net.Conn) (Silence, bool) {
			p.calls++
			s.Length = time.Since(p.start)
			return s, true
		},
	}
	return p
}

func TestVerdicts(t *testing.T) {
	lost := Silence{Unanswered: minUnanswered, Undelivered: true}
	for name, c := range map[string]struct {
		need              Need
		silence           Silence
		vanishes, watched bool
	}{
		"response lost":             {need: UntilDelivered, silence: lost, vanishes: true},
		"probes lost in a request":  {need: Ongoing, silence: Silence{Unanswered: minUnanswered}, vanishes: true},
		"holds nothing":             {need: NotNeeded, silence: lost},
		"response acknowledged":     {need: UntilDelivered},
		"long request":              {need: Ongoing, watched: true},
		"silence alone":             {need: Ongoing, silence: Silence{Undelivered: true}, watched: true},
		"a gap of a few seconds":    {need: Ongoing, silence: Silence{Unanswered: 5, Undelivered: true}, watched: true},
		"six packets lost":          {need: Ongoing, silence: Silence{Unanswered: 6}, vanishes: true},
		"one probe lost, one going": {need: Ongoing, silence: Silence{Unanswered: 2, Undelivered: true}, watched: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPeer(c.need, c.silence)
				p.request()
				testwait.Pause(t.Context(), time.Hour)
				p.change(func() {
					if at := p.vanishedAt; (at > 0) != c.vanishes || c.vanishes && (at < timeout || at > timeout+visitInterval) {
						t.Errorf("found vanished after %v", at)
					}
				})
				if p.isArmed() != c.watched {
					t.Errorf("watched: %t", !c.watched)
				}
				p.leave(t)
			})
		})
	}
}

func TestActiveClientCostsNoSystemCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeer(UntilDelivered, Silence{})
		expectCalls := func(want int) {
			p.change(func() {
				if p.calls != want {
					t.Errorf("%d system calls, want %d", p.calls, want)
				}
			})
		}
		for range 10 {
			p.request()
			testwait.Pause(t.Context(), timeout-time.Second)
		}
		expectCalls(0)
		testwait.Pause(t.Context(), time.Hour)
		expectCalls(1)
		p.leave(t)
	})
}

func TestTimeoutFollowsKeepAlive(t *testing.T) {
	for want, k := range map[time.Duration]net.KeepAliveConfig{
		40 * time.Second:  {Enable: true, Idle: 30 * time.Second, Interval: time.Second, Count: 10},
		150 * time.Second: {Interval: time.Second, Count: 10},
	} {
		if got := timeoutOf(k); got != want {
			t.Errorf("%+v: got %v, want %v", k, got, want)
		}
	}
}
