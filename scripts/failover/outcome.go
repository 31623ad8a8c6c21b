package main

import (
	"math"
	"strings"
	"time"
)

// never is the recovery time of clients that did not reach the new primary.
const never = time.Duration(math.MaxInt64)

// Errors that the drivers do not report themselves.
const (
	noResponse = "0 no response"
	lostWrite  = "0 the old server accepted the write"
)

// request is one write of a busy client.
type request struct {
	sent time.Time
	reply
}

// history holds the results of all requests in a trial.
type history struct {
	oldPrimary, newPrimary string
	promoted               time.Time // when the new primary became available
	busy                   [busyClients][]request
	idle                   [idleClients]reply
}

// outcome summarizes a history. Times count from the promotion.
type outcome struct {
	first      time.Duration // time until the first write to the new primary
	all        time.Duration // time until every busy client had written to the new primary, with no error afterwards
	busy, idle []string      // errors, as "NUMBER text"
}

func (h history) outcome() outcome {
	o := outcome{first: never}
	for _, writes := range h.busy {
		recovered := never
		for _, w := range writes {
			if w.value == h.newPrimary+withDefault {
				recovered = min(recovered, max(0, w.at.Sub(h.promoted)))
				o.first = min(o.first, recovered)
			} else if w.value != h.oldPrimary+withDefault || w.sent.After(h.promoted) {
				o.busy, recovered = append(o.busy, h.describe(w.reply)), never
			}
		}
		o.all = max(o.all, recovered)
	}
	for _, r := range h.idle {
		if r.value != h.newPrimary+withSetting {
			o.idle = append(o.idle, h.describe(r))
		}
	}
	return o
}

// describe names what is wrong with a reply.
func (h history) describe(r reply) string {
	switch {
	case r.err != "":
		return r.err
	case strings.HasPrefix(r.value, h.oldPrimary+" "):
		return lostWrite
	}
	return "0 wrong session settings: " + r.value
}
