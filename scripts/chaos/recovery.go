package main

import "time"

// recovery is the time until clients could use the full limits again.
type recovery struct {
	what string
	took time.Duration
	ok   bool
}

// minShortage is how long a bucket must be underused to count as a shortage. Client turnover causes
// shorter gaps.
const minShortage = 200 * time.Millisecond

// shortage is an interval in which clients could not use the full limits.
type shortage struct {
	span
	ongoing bool // still ongoing at the end
}

// shortages lists the shortages before end.
func shortages(list []Sample, limit int, end time.Time) []shortage {
	var all []shortage
	var now span // the current run of samples below the required usage
	note := func(open bool) {
		if !now.from.IsZero() && now.to.Sub(now.from) >= minShortage {
			all = append(all, shortage{now, open})
		}
		now = span{}
	}
	for _, x := range list {
		if x.At.After(end) {
			break
		}
		if now.from.IsZero() {
			now.from = x.At
		}
		now.to = x.At
		if x.full(limit) {
			note(false)
		}
	}
	note(true)
	return all
}

// serverDetectionTime is how soon a server fault causes its shortage. Each node detects such a fault
// independently.
const serverDetectionTime = 2 * time.Second

// recoveries measures how long clients were short of connections after each fault. The start and
// the end of a fault can each cause a shortage, so they are measured separately.
//
// A shortage need not begin at once, because an unreachable node is declared dead only after the
// slot timeout (hold). A shortage counts if it begins within hold+faultGrace, or within
// serverDetectionTime of a server fault.
//
// A measurement is left out if there was no shortage, or if a fault began or ended before the
// shortage was over.
func recoveries(list []Sample, done []Mark, limit int, hold time.Duration, end time.Time) []recovery {
	missing := shortages(list, limit, end)
	var all []recovery
	measure := func(what string, from, until time.Time, within time.Duration) {
		const early = 50 * time.Millisecond // a sample may be older than the mark
		r := recovery{what: what}
		for _, s := range missing {
			if s.from.Before(from.Add(-early)) || s.from.After(until) || s.from.After(from.Add(within)) {
				continue
			}
			if s.to.After(until) && until.Before(end) {
				return
			}
			r.took, r.ok = s.to.Sub(from), !s.ongoing
		}
		if r.took > 0 {
			all = append(all, r)
		}
	}
	for _, m := range done {
		if m.Step.Fault.harmless() {
			continue
		}
		within := hold + faultGrace
		if m.Step.Fault.affectsServer() {
			within = serverDetectionTime
		}
		measure(string(m.Step.Fault), m.From, nextFaultChange(done, m.From, end), within)
		if m.To.After(m.From.Add(minShortage)) {
			measure(string(m.Step.Fault)+" end", m.To, nextFaultChange(done, m.To, end), within)
		}
	}
	return all
}

// nextFaultChange is when the next disturbance after t begins or ends.
func nextFaultChange(done []Mark, t, end time.Time) time.Time {
	next := end
	for _, m := range done {
		if m.Step.Fault.harmless() {
			continue
		}
		for _, edge := range []time.Time{m.From, m.To} {
			if edge.After(t) && edge.Before(next) {
				next = edge
			}
		}
	}
	return next
}
