// Package forcedtls makes tls.mode optional follow the servers that force encryption. PRELOGIN precedes routing, so
// one such server makes the node encrypt every client that supports TLS. Only that server's other clients are refused.
// If all servers force encryption, those clients are refused at PRELOGIN, before they send a password.
package forcedtls

import (
	"log/slog"
	"maps"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/bucket/prelogin"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

const (
	// firstProbeWait is how long clients may wait for a server's first probe, counted from its start.
	firstProbeWait = 3 * time.Second
	// retryAfter follows a failed probe. Without it, each new client would cause a dial to every server that is down.
	retryAfter = 10 * time.Second
)

// Bucket is a bucket whose connections are encrypted.
type Bucket struct {
	Addresses []string // the configured servers
	Governor  bucket.Ref
}

// Survey collects the servers' answers. Ordinary connections provide most of them. It probes only a server that has
// had no connection yet, when a client needs the answer. It is safe for concurrent use, and has no goroutine.
type Survey struct {
	// Forcing is for the buckets' targets.
	Forcing backend.Forcing

	start func(governor bucket.Ref, done func())

	mu     sync.Mutex
	probes map[string]*probe // by the bucket's first address
}

type probe struct {
	running   bool
	next      time.Time     // the earliest start of another attempt
	waitUntil time.Time     // for the first attempt
	firstDone chan struct{} // closed when the first attempt has ended
}

// New returns a Survey that logs its findings.
func New(log *slog.Logger) *Survey {
	s := &Survey{start: startProbe, probes: map[string]*probe{}}
	s.Forcing.Changed = func(address string, forced bool) {
		if forced {
			log.Info("server forces encryption; encrypting all clients that support TLS, and refusing this server's other clients", "server", address)
		} else {
			log.Info("server no longer forces encryption", "server", address)
		}
	}
	return s
}

// startProbe makes the bucket open a connection, which records the answer as any other does.
func startProbe(governor bucket.Ref, done func()) {
	prelogin.Probe{Background: true, Responded: func(tds.PreLogin) {}, Done: sync.OnceFunc(done)}.Start(governor)
}

// Servers is the view of one configuration. It implements session.ForcedEncryption.
type Servers struct {
	// Partial means that the node also has buckets whose connections are not encrypted.
	Partial bool

	survey  *Survey
	buckets map[string]Bucket
}

// For returns the view of the buckets, which are keyed by their ids, and forgets all other servers.
func (s *Survey) For(buckets map[string]Bucket) *Servers {
	addresses := map[string]bool{}
	for _, b := range buckets {
		for _, address := range b.Addresses {
			addresses[address] = true
		}
	}
	s.Forcing.Retain(addresses)
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.probes, func(address string, _ *probe) bool { return !addresses[address] })
	return &Servers{survey: s, buckets: buckets}
}

// In reports whether a bucket's server is known to force encryption.
func (v *Servers) In(id string) bool {
	forced, _ := v.survey.Forcing.Result(v.buckets[id].Addresses...)
	return forced
}

// Anywhere reports whether any server forces encryption. It waits up to firstProbeWait for servers that have never
// been asked.
func (v *Servers) Anywhere() bool {
	forced, unknown := v.tally()
	if forced || len(unknown) == 0 {
		return forced
	}
	v.survey.await(unknown)
	forced, _ = v.tally()
	return forced
}

// Everywhere reports whether every bucket's server forces encryption. It waits like Anywhere.
func (v *Servers) Everywhere() bool {
	unknown, possible := v.unknownIfAllForce()
	if possible && len(unknown) > 0 {
		v.survey.await(unknown)
		unknown, possible = v.unknownIfAllForce()
	}
	if !possible || len(unknown) > 0 {
		return false
	}
	// A client that is refused at PRELOGIN opens no server connection, which would renew the answers.
	for _, b := range v.buckets {
		if v.survey.Forcing.Outdated(b.Addresses...) {
			v.survey.startIfDue(b)
		}
	}
	return true
}

// unknownIfAllForce returns the buckets whose servers have not answered. possible is false if some bucket takes
// unencrypted clients.
func (v *Servers) unknownIfAllForce() (unknown []Bucket, possible bool) {
	if v.Partial || len(v.buckets) == 0 {
		return nil, false
	}
	for _, b := range v.buckets {
		switch forced, known := v.survey.Forcing.Result(b.Addresses...); {
		case !known:
			unknown = append(unknown, b)
		case !forced:
			return nil, false
		}
	}
	return unknown, true
}

func (v *Servers) tally() (forced bool, unknown []Bucket) {
	for _, b := range v.buckets {
		switch forced, known := v.survey.Forcing.Result(b.Addresses...); {
		case forced:
			return true, nil
		case !known:
			unknown = append(unknown, b)
		}
	}
	return false, unknown
}

// await starts the probes that are due, and waits for those that are their servers' first.
func (s *Survey) await(buckets []Bucket) {
	probes := make([]*probe, len(buckets))
	for i, b := range buckets {
		probes[i] = s.startIfDue(b)
	}
	for _, p := range probes {
		if wait := time.Until(p.waitUntil); wait > 0 {
			select {
			case <-p.firstDone:
			case <-time.After(wait):
			}
		}
	}
}

func (s *Survey) startIfDue(b Bucket) *probe {
	now := time.Now()
	s.mu.Lock()
	p, seen := s.probes[b.Addresses[0]]
	if !seen {
		p = &probe{waitUntil: now.Add(firstProbeWait), firstDone: make(chan struct{})}
		s.probes[b.Addresses[0]] = p
	}
	due := !p.running && !now.Before(p.next)
	p.running = p.running || due
	s.mu.Unlock()
	if due {
		s.start(b.Governor, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			p.running = false
			p.next = time.Now().Add(retryAfter)
			if !seen {
				close(p.firstDone)
			}
		})
	}
	return p
}
