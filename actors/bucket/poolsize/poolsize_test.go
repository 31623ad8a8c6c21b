package poolsize

import (
	"testing"
	"time"
)

// A phase has the same peak in each of its seconds.
type phase struct{ seconds, peak int }

// pool opens connections on demand, and closes all that are unneeded.
type pool struct {
	Estimator
	seconds int64
	open    int
}

func (p *pool) run(phases ...phase) {
	for _, phase := range phases {
		for range phase.seconds {
			p.seconds++
			p.open = max(p.open, phase.peak)
			p.Add(Sample{At: time.Unix(p.seconds, 0), Open: p.open, Peak: phase.peak}, time.Minute)
			for p.Unneeded() > 0 {
				p.RecordClose()
				p.open--
			}
		}
	}
}

func TestNeed(t *testing.T) {
	for name, c := range map[string]struct {
		phases []phase
		want   int
	}{
		"steady load":            {[]phase{{300, 7}}, 7},
		"recent brief burst":     {[]phase{{5, 40}, {11, 7}}, 40},
		"past brief burst":       {[]phase{{5, 40}, {12, 7}}, 7},
		"recent long burst":      {[]phase{{6, 40}, {114, 7}}, 40},
		"past long burst":        {[]phase{{6, 40}, {115, 7}}, 7},
		"brief bursts add up":    {[]phase{{3, 40}, {20, 7}, {3, 40}, {60, 7}}, 40},
		"pause in the usual use": {[]phase{{60, 7}, {59, 0}}, 7},
		"last connection":        {[]phase{{1, 7}, {300, 0}}, 1},
	} {
		var p pool
		p.run(c.phases...)
		if p.open != c.want {
			t.Errorf("%s: %d connections are open; want %d", name, p.open, c.want)
		}
	}
}

func TestUnusedNewConnectionIsARecentNeed(t *testing.T) {
	var p pool
	p.run(phase{60, 3})
	p.open++
	p.run(phase{10, 3})
	if p.open != 4 {
		t.Errorf("%d connections are open after 10 s; want 4", p.open)
	}
	p.run(phase{2, 3})
	if p.open != 3 {
		t.Errorf("%d connections are open after 12 s; want 3", p.open)
	}
}
