package rig

import "time"

// Overrun is a stretch of time in which a server had more connections than the
// bucket's limit.
type Overrun struct {
	Bucket   int
	From, To time.Time
	Peak     int  // highest connection count
	Sessions bool // there were also too many sessions logged in
	Seen     int  // number of consecutive samples over the limit
}

// Certain reports whether the overrun is real, and not an artifact of counting.
//
// A server briefly counts a connection that the client closed before it was accepted. Such a
// connection never logs in, and never appears in two samples. The overrun is therefore real if too
// many sessions were logged in, or if it lasted for more than one sample.
func (o Overrun) Certain() bool { return o.Sessions || o.Seen > 1 }

// Meter tracks the connection and session counts of one server. It is a plain
// state machine: counts go in, overruns come out.
type Meter struct {
	Bucket, Limit  int
	Peak, Sessions int // most connections and sessions at a time
	Over           []Overrun
	ongoing        bool // the last entry of Over is still in progress
}

// MaxOverruns limits the stored overruns of a run.
const MaxOverruns = 1000

// Observe records one sample of the counts.
func (m *Meter) Observe(at time.Time, connections, sessions int) {
	m.Peak, m.Sessions = max(m.Peak, connections), max(m.Sessions, sessions)
	if connections <= m.Limit && sessions <= m.Limit {
		m.ongoing = false
		return
	}
	if !m.ongoing {
		if len(m.Over) == MaxOverruns {
			return
		}
		m.Over = append(m.Over, Overrun{Bucket: m.Bucket, From: at})
		m.ongoing = true
	}
	o := &m.Over[len(m.Over)-1]
	o.To, o.Seen, o.Peak = at, o.Seen+1, max(o.Peak, connections, sessions)
	o.Sessions = o.Sessions || sessions > m.Limit
}

// Merged joins overruns with less than gap between them: one cause produces many
// overruns when connections come and go.
func Merged(list []Overrun, gap time.Duration) []Overrun {
	var out []Overrun
	for _, o := range list {
		if n := len(out); n > 0 && out[n-1].Bucket == o.Bucket && o.From.Sub(out[n-1].To) < gap && out[n-1].Certain() == o.Certain() {
			last := &out[n-1]
			last.To, last.Seen, last.Peak = o.To, last.Seen+o.Seen, max(last.Peak, o.Peak)
			last.Sessions = last.Sessions || o.Sessions
			continue
		}
		out = append(out, o)
	}
	return out
}
