package limits

import (
	"slices"
	"time"
)

// server is a bucket's SQL Server, with its own view of connections. A connection
// exists until the server sees its close, or until its keep-alive times out on a silent
// host. Only this view counts toward the limit.
type server struct {
	w       *world
	bucket  string
	conns   []*conn
	silent  map[int]time.Duration // hosts that it does not hear and that do not hear it, and since when
	hanging bool                  // its system answers, it does not
}

// conn is a connection as its server has it.
type conn struct {
	s      *server
	p      *proc
	ended  bool   // by the node, or with its process
	silent bool   // nobody is left to tell the server of its end
	fin    bool   // the server's system knows
	gone   bool   // the server has it no more
	answer func() // tells the node so, nil if nobody waits
}

func newServer(w *world, bucket string) *server {
	return &server{w: w, bucket: bucket, silent: map[int]time.Duration{}}
}

func (s *server) hears(h *host) bool {
	_, silent := s.silent[h.index]
	return !silent
}

// open is a login that has come through.
func (s *server) open(p *proc) *conn {
	c := &conn{s: s, p: p}
	s.conns = append(s.conns, c)
	s.w.check(s, p)
	return c
}

func (s *server) drop(c *conn) {
	if c.gone {
		return
	}
	c.gone = true
	i := slices.Index(s.conns, c)
	s.conns = slices.Delete(s.conns, i, i+1)
	if c.answer != nil && s.hears(c.p.h) {
		c.answer()
	}
}

// end is the node's close: its system tells the server until that has answered.
func (c *conn) end() {
	c.ended = true
	if !c.gone {
		c.giveUpAfter(c.s.w.keepAlive)
	}
	c.tell()
}

// tell brings the end to the server, if it can be reached.
func (c *conn) tell() {
	w := c.s.w
	w.after(time.Millisecond+w.upTo(2*time.Millisecond), func() {
		if !c.s.hears(c.p.h) {
			return
		}
		c.fin = true
		switch {
		case c.gone && c.answer != nil: // the server has ended it before
			c.answer()
		case !c.gone && !c.s.hanging:
			c.s.drop(c)
		}
	})
}

// vanish is the end of a host: nobody tells the server anything.
func (c *conn) vanish() {
	c.ended, c.silent = true, true
	c.giveUpAfter(c.s.w.keepAlive)
}

// giveUpAfter has the server's keep-alive end the connection, unless the server
// hears of it before.
func (c *conn) giveUpAfter(d time.Duration) {
	c.s.w.after(d, func() {
		if !c.fin {
			c.s.drop(c)
		}
	})
}

// silence cuts a host from the server for d, in both directions: what is sent
// vanishes, and no side is told.
func (s *server) silence(h *host, d time.Duration) {
	if !s.hears(h) {
		return
	}
	w, since := s.w, s.w.now
	s.silent[h.index] = since
	w.after(w.keepAlive, func() {
		if at, still := s.silent[h.index]; still && at == since {
			for _, c := range slices.Clone(s.conns) {
				if c.p.h == h {
					s.drop(c)
				}
			}
		}
	})
	w.after(d, func() {
		delete(s.silent, h.index)
		for _, c := range slices.Clone(s.conns) {
			if c.p.h == h && c.ended && !c.silent {
				c.tell()
			}
		}
		if p := h.proc; p != nil && p.alive {
			p.later(w.upTo(time.Second), func() { p.govs[s.bucket].lookAtAll() })
		}
	})
}

// hang lets the server close nothing for d.
func (s *server) hang(d time.Duration) {
	s.hanging = true
	s.w.after(d, func() {
		s.hanging = false
		for _, c := range slices.Clone(s.conns) {
			if c.fin {
				s.drop(c)
			}
		}
	})
}
