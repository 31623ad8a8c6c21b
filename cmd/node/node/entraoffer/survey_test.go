package entraoffer

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
)

func TestOffer(t *testing.T) {
	const silent = notOffered + 1
	for name, c := range map[string]struct {
		auth        configs.Auth
		servers     []probeResult
		want, warns bool
		probes      int
		wait        time.Duration
	}{
		"all offer":        {servers: []probeResult{offered, offered}, want: true, probes: 2, wait: time.Second},
		"none offers":      {servers: []probeResult{notOffered, silent}, probes: 2, wait: time.Second},
		"mixed":            {servers: []probeResult{offered, notOffered}, warns: true, probes: 2, wait: time.Second},
		"one is silent":    {servers: []probeResult{offered, silent}, want: true, probes: 2, wait: firstProbeWait},
		"a failure":        {servers: []probeResult{unknown}, probes: 2, wait: time.Second},
		"pooled":           {auth: configs.Auth{PoolEntraID: true}, servers: []probeResult{notOffered}, want: true},
		"pooled, but off":  {auth: configs.Auth{PoolEntraID: true, OfferEntraID: new(false)}, servers: []probeResult{offered}},
		"on":               {auth: configs.Auth{OfferEntraID: new(true)}, servers: []probeResult{notOffered}, want: true},
		"with mapped mode": {auth: configs.Auth{Mode: configs.AuthMapped}, servers: []probeResult{offered}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				buckets, answers := map[string]*session.Bucket{}, map[string]probeResult{}
				for i, a := range c.servers {
					id := fmt.Sprint(i)
					buckets[id], answers[id] = &session.Bucket{ID: id, Server: id}, a
				}
				probes, log := 0, new(strings.Builder)
				s := Survey{probe: func(b *session.Bucket, done func(probeResult)) {
					probes++
					if a := answers[b.ID]; a != silent {
						time.AfterFunc(time.Second, func() { done(a) })
					}
				}}
				// The second iteration simulates a client after a reload, which must not wait.
				for _, wait := range []time.Duration{c.wait, 0} {
					start := time.Now()
					if got := s.For(c.auth, buckets, slog.New(slog.NewTextHandler(log, nil)))(); got != c.want || time.Since(start) != wait {
						t.Errorf("got %v after %v, want %v after %v", got, time.Since(start), c.want, wait)
					}
					<-time.After(retryAfter)
					synctest.Wait()
				}
				if probes != c.probes || strings.Contains(log.String(), "auth.offer_entra_id") != c.warns {
					t.Errorf("%d probes, want %d; log: %s", probes, c.probes, log)
				}
			})
		})
	}
}
