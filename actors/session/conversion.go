package session

import (
	"sluice.internal/sluice.git/actors/session/conversion"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/passed"
)

// After a reload, a client in transaction pooling is "unconverted" if a new login would get session pooling,
// or further reasons in pins.raise. To convert the client is to apply those settings to it. Package
// conversion decides whether the pool has room for that.

var sessionPooling = statement.SetOf(statement.SessionPooling)

// poolingSettings returns the settings that a client's login gets in a bucket; nil means session pooling.
func (r *Routing) poolingSettings(who Client, b *Bucket) *TransactionSettings {
	if r.Pooling == nil {
		return b.Transaction
	}
	settings, _ := r.Pooling(routedLogin(who), b)
	return settings
}

// missingPinReasons returns the pin reasons that the client lacks: those that a new login would get, and that
// are not in raised, the client's current set.
func (r *Routing) missingPinReasons(c *client.Conn, raised statement.ReasonSet) statement.ReasonSet {
	who := c.Client()
	b := r.Buckets[who.Bucket]
	if b == nil || raised.Has(statement.SessionPooling) {
		return 0
	}
	if settings := r.poolingSettings(who, b); settings != nil {
		return settings.Raised &^ raised
	}
	return sessionPooling
}

// SurveyConversions counts the clients of each bucket. It changes nothing unless convert is called.
// convert offers the missing pin reasons to the unconverted clients of each bucket for which fits returns
// true. They adopt the reasons with their next request. For all other clients, convert withdraws any earlier
// conversion that has not taken effect.
func (s *Server) SurveyConversions() (counts map[string]conversion.Count, convert func(fits func(bucket string) bool)) {
	type candidate struct {
		conn        *client.Conn
		service     *txpool.Client
		bucket      string
		missingPins statement.ReasonSet
	}
	var candidates []candidate
	r, counts := s.Routing.Load(), map[string]conversion.Count{}
	s.sessions.each(func(m member) {
		b := m.conn.Bucket()
		if b == nil || m.conn.Closed() {
			return
		}
		n, keeps := counts[b.ID], keepsBackend(m.conn)
		service, pooled := m.conn.Service().(*txpool.Client)
		var lacks statement.ReasonSet
		if pooled {
			raised := service.Raised()
			lacks = r.missingPinReasons(m.conn, raised)
			keeps = keeps || raised.Has(statement.SessionPooling)
			if lacks != 0 || service.HasOffer() {
				candidates = append(candidates, candidate{m.conn, service, b.ID, lacks})
			}
		}
		switch {
		case lacks != 0 && keeps:
			n.Affected++
			n.Kept++
		case lacks != 0:
			n.Affected++
		case keeps:
			n.Holding++
		case pooled:
			n.Sharing++
		}
		counts[b.ID] = n
	})
	return counts, func(fits func(string) bool) {
		for _, c := range candidates {
			if fits(c.bucket) && c.conn.Bucket().ID == c.bucket { // the client may have moved since
				c.service.Offer(c.missingPins)
			} else {
				c.service.Offer(0)
			}
		}
	}
}

// keepsBackend reports whether a client has a backend that it does not release when it is idle.
func keepsBackend(c *client.Conn) bool {
	if !c.Usage.Attached() {
		return false
	}
	d, _ := c.Status(c.Now()).Doing()
	return d.Has && (!d.Pool || len(d.Pins) > 0 || d.IdleHold != "")
}

// TakeUnconverted reports whether an unconverted client has appeared since the last call, other than by a
// reload: it has arrived in an upgrade, or was logging in or moving during a reload.
func (s *Server) TakeUnconverted() bool { return s.sawUnconverted.Swap(false) }

// noteUnconverted sets the flag of TakeUnconverted if a client that has just got its settings is unconverted.
// The client must already be registered, so that SurveyConversions can find it.
func (s *Server) noteUnconverted(c *client.Conn) {
	if service, pooled := c.Service().(*txpool.Client); pooled && s.Routing.Load().missingPinReasons(c, service.Raised()) != 0 {
		s.sawUnconverted.Store(true)
	}
}

// exportUnconverted returns an unconverted client's raised pin reasons, or nil if the next process can derive
// them from the configuration. It omits session pooling: a client that is not yet pinned for that reason is
// converted again by the next process. It also omits temp_table, which version 0.20.0 would decline.
func (s *Server) exportUnconverted(c *client.Conn, service *txpool.Client) *passed.Unconverted {
	raised := service.Raised() &^ sessionPooling
	if s.Routing.Load().missingPinReasons(c, raised) == 0 {
		return nil
	}
	return &passed.Unconverted{Raised: uint32(raised &^ statement.SetOf(statement.TempTable))}
}

// ClientsByBucket counts the clients whose logins have been routed.
func (s *Server) ClientsByBucket() map[string]int {
	counts := map[string]int{}
	s.sessions.each(func(m member) {
		if b := m.conn.Bucket(); b != nil && !m.conn.Closed() {
			counts[b.ID]++
		}
	})
	return counts
}
