package main

import (
	"context"
	"net/http"
	"regexp"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/internal/fetch"
	"sluice.internal/sluice.git/scripts/rig"
)

// ownTrip is a kind of request that a node sends to the server on its own behalf. The fields are
// labels of the metric proxy_node_round_trips_total.
type ownTrip struct {
	purpose string
	waited  bool
}

// tripCounts holds a target's counters, or the difference of two readings. Targets
// other than nodes set only link and logins.
type tripCounts struct {
	link      float64 // requests that crossed the link
	logins    float64 // logins that crossed the link; not counted as requests
	forwarded float64 // client requests that the node sent to the server
	own       map[ownTrip]float64
	acquired  float64 // backends that the bucket granted
	queued    float64 // backends granted after a wait
}

// plus returns c + factor*d.
func (c tripCounts) plus(factor float64, d tripCounts) tripCounts {
	sum := tripCounts{
		link: c.link + factor*d.link, forwarded: c.forwarded + factor*d.forwarded, own: map[ownTrip]float64{},
		logins: c.logins + factor*d.logins, acquired: c.acquired + factor*d.acquired, queued: c.queued + factor*d.queued,
	}
	for k, v := range c.own {
		sum.own[k] = v
	}
	for k, v := range d.own {
		sum.own[k] += factor * v
	}
	return sum
}

func (c tripCounts) ownTrips(waited bool) (sum float64) {
	for k, v := range c.own {
		if k.waited == waited {
			sum += v
		}
	}
	return sum
}

// waited returns the number of round trips that clients waited for: all requests on the link, minus
// the node's background requests. If the node has no metric for its background requests, the result
// is an upper bound.
func (c tripCounts) waited() float64 { return c.link - c.ownTrips(false) }

// unexplained is the number of requests on the link that the node's metrics do not account for.
func (c tripCounts) unexplained() float64 {
	return c.link - c.forwarded - c.ownTrips(true) - c.ownTrips(false)
}

const ownTripsMetric = "proxy_node_round_trips_total"

var purposeLabel = regexp.MustCompile(`purpose="([^"]*)"`)

// parseTripCounts reads a node's metrics page.
func parseTripCounts(page string) (tripCounts, error) {
	c := tripCounts{own: map[ownTrip]float64{}}
	for line := range strings.Lines(page) {
		m := purposeLabel.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		v, err := sumMetric(line, ownTripsMetric, "")
		if err != nil {
			return c, err
		}
		if v > 0 {
			c.own[ownTrip{m[1], strings.Contains(line, `waited="true"`)}] += v
		}
	}
	for _, m := range []struct {
		to         *float64
		name, with string
	}{
		{&c.forwarded, "proxy_query_duration_seconds_count", ""},
		{&c.acquired, "proxy_connections_total", `status="acquired`},
		{&c.queued, "proxy_connections_total", `status="acquired_after_wait"`},
	} {
		var err error
		if *m.to, err = sumMetric(page, m.name, m.with); err != nil {
			return c, err
		}
	}
	return c, nil
}

// settleTime is how long countTrips waits for a node to stop sending. A node sends its last request
// when pool.identity_hold expires, so settleTime must be longer than that setting.
const settleTime = 25 * time.Millisecond

// countTrips reads a target's counters once its link is idle, so that the node's and the link's counts match.
func countTrips(ctx context.Context, t target, k *link) (c tripCounts, err error) {
	const attempts = 20
	for i := 0; t.node != nil && i < attempts; i++ {
		before := k.requests.Load()
		rig.Sleep(ctx, settleTime+2*k.rtt)
		if c, err = t.node.tripCounts(ctx); err != nil || k.requests.Load() == before {
			break
		}
	}
	c.link, c.logins = float64(k.requests.Load()), float64(k.logins.Load())
	return c, err
}

func (n *node) tripCounts(ctx context.Context) (tripCounts, error) {
	page, err := fetch.Page(ctx, http.DefaultClient, n.metrics)
	if err != nil {
		return tripCounts{}, err
	}
	return parseTripCounts(string(page))
}
