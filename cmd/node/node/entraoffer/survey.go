// Package entraoffer decides whether a node's PRELOGIN response offers Entra ID (FEDAUTHREQUIRED,
// MS-TDS 2.2.6.5). Drivers choose their kind of login based on this offer. PRELOGIN precedes
// routing, so one value must apply to all servers.
package entraoffer

import (
	"log/slog"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
)

const (
	// firstProbeWait is how long clients may wait for probe results, counted from the start of the first
	// probes.
	firstProbeWait = 2 * time.Second
	// retryAfter follows a failed probe. Without it, each new client would cause a dial to every server that is down.
	retryAfter = 10 * time.Second
	resultTTL  = time.Hour
)

// Survey asks each server whether it offers Entra ID, when a client first needs the result. The
// zero value is ready. It is safe for concurrent use, and has no goroutine.
type Survey struct {
	probe func(b *session.Bucket, done func(probeResult)) // if nil, probeBucket is used

	mu        sync.Mutex
	log       *slog.Logger
	servers   map[string]*server // by address
	waitUntil time.Time
	changed   chan struct{} // closed when a probe ends
	warned    bool
}

type probeResult uint8

const (
	unknown probeResult = iota
	offered
	notOffered
)

type server struct {
	bucket  *session.Bucket
	result  probeResult
	probing bool
	due     time.Time // time of the next probe
}

// For returns the function that decides whether PRELOGIN offers Entra ID, for use as
// session.Routing.FedAuth. If the auth settings decide the matter, the function returns a constant.
// Otherwise For makes s survey the servers of these buckets, and keeps the results of servers that it
// already knows.
func (s *Survey) For(auth configs.Auth, buckets map[string]*session.Bucket, log *slog.Logger) func() bool {
	switch {
	case auth.OfferEntraID != nil:
		return func() bool { return *auth.OfferEntraID }
	case auth.PoolEntraID, auth.Mode == configs.AuthMapped:
		return func() bool { return auth.PoolEntraID }
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	servers := map[string]*server{}
	for _, b := range buckets {
		servers[b.Server] = s.servers[b.Server]
		if servers[b.Server] == nil {
			servers[b.Server] = new(server)
		}
		servers[b.Server].bucket = b
	}
	s.servers, s.log = servers, log
	if s.probe == nil {
		s.probe = probeBucket
	}
	return s.offers
}

// offers reports whether to offer Entra ID to a client: at least one server must offer it, and none
// may be known to lack it. On a server without Entra ID, clients can rely on the fallback to Windows
// Authentication, which an offer would break.
//
// offers also starts the probes that are due. It may block for up to firstProbeWait while the first
// probes run.
func (s *Survey) offers() bool {
	for srv, b := range s.takeDue(time.Now()) {
		s.probe(b, func(a probeResult) { s.record(srv, a) })
	}
	for {
		s.mu.Lock()
		example, pending := s.tally()
		changed, wait := s.changed, time.Until(s.waitUntil)
		s.mu.Unlock()
		if example[notOffered] != "" || !pending || wait <= 0 {
			return example[offered] != "" && example[notOffered] == ""
		}
		select {
		case <-changed:
		case <-time.After(wait):
		}
	}
}

// takeDue returns the servers whose probe is due, each with a bucket to connect through. It marks them
// as being probed and schedules their next probe, so the caller must probe them all.
func (s *Survey) takeDue(now time.Time) map[*server]*session.Bucket {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	due := map[*server]*session.Bucket{}
	first := true
	for _, srv := range s.servers {
		first = first && srv.due.IsZero()
		if !now.Before(srv.due) {
			srv.probing = true
			srv.due = now.Add(resultTTL)
			due[srv] = srv.bucket
		}
	}
	if first {
		s.waitUntil = now.Add(firstProbeWait)
	}
	return due
}

// tally summarizes the probes. example[r] is the id of some bucket whose server had result r, or "" if
// there is none. pending is true while any probe runs. mu must be held.
func (s *Survey) tally() (example [notOffered + 1]string, pending bool) {
	for _, srv := range s.servers {
		example[srv.result], pending = srv.bucket.ID, pending || srv.probing
	}
	return example, pending
}

func (s *Survey) record(srv *server, a probeResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	srv.probing = false
	if a == unknown {
		srv.due = time.Now().Add(retryAfter)
	} else {
		srv.result = a
	}
	close(s.changed)
	s.changed = make(chan struct{})
	if example, _ := s.tally(); example[offered] != "" && example[notOffered] != "" && !s.warned {
		s.warned = true
		s.log.Warn("only some servers offer Entra ID, so Sluice does not", "offering_bucket", example[offered], "other_bucket", example[notOffered],
			"remedy", "set auth.offer_entra_id to true if clients use Entra ID, and otherwise to false")
	}
}
