package node

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session/conversion"
	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
)

// To convert a connected client is to apply a reload's stricter pooling settings to it (package conversion).
// A review compares the connected clients of the whole fleet with the configuration. It converts a bucket's
// clients if max_connections is high enough. It also detects limits that were lowered below the number of
// connections that clients hold. Each process reviews its own clients after a reload, and repeats that while
// a status.Mismatch remains.

// conversionTopic is the topic of the call that returns a process's client counts, by bucket id in lower case.
const conversionTopic = "conversion.v1"

const (
	conversionPoll     = time.Second     // how often a process checks whether a review is due
	conversionInterval = 5 * time.Second // the time between reviews while a mismatch remains
	conversionTimeout  = 3 * time.Second // limits the call to other processes
	// A reload waits up to mismatchWait before it warns of a mismatch that may end soon.
	mismatchWait = 3 * time.Second
	mismatchPoll = 200 * time.Millisecond
	// surveyLifetime is how long a survey is cached for other processes, so that its cost does not grow with the
	// fleet.
	surveyLifetime = time.Second
	// maxMismatchWarnings is the maximum number of buckets whose mismatch a reload reports.
	maxMismatchWarnings = 3
)

// conversionState is the state that a node keeps between reviews.
type conversionState struct {
	latestSurvey atomic.Pointer[survey]

	mu             sync.Mutex      // held during a review
	reviewedConfig *configs.Config // the configuration of the last review
	reviewedAt     time.Time       // when the last review ended
	loweredLimits  map[string]bool // the buckets whose limit was lowered, and may still be exceeded
	converting     bool            // some client will be converted at its next request
	mismatches     map[string]status.Mismatch
}

// survey has this process's client counts for each bucket, as counted under the configuration cfg.
type survey struct {
	cfg    *configs.Config
	at     time.Time
	shares map[string]conversion.Share
}

func (n *Node) surveyClients(cfg *configs.Config) (s *survey, convert func(fits func(bucket string) bool)) {
	counts, convert := n.sessions.SurveyConversions()
	s = &survey{cfg, time.Now(), map[string]conversion.Share{}}
	h := fnv.New64a()
	_ = json.NewEncoder(h).Encode(cfg.Routes) // encoding plain values cannot fail
	routes := h.Sum64()
	for _, b := range cfg.EffectiveBuckets() {
		h.Reset()
		_, _ = fmt.Fprint(h, routes, b.Pooling, b.Pins.Raise)
		s.shares[strings.ToLower(b.ID)] = conversion.Share{Count: counts[b.ID], Limit: b.MaxConnections, Rules: h.Sum64()}
	}
	n.conversions.latestSurvey.Store(s)
	return s, convert
}

// serveSurvey handles conversionTopic.
func (n *Node) serveSurvey(context.Context, string, []byte) ([]byte, error) {
	s, cfg := n.conversions.latestSurvey.Load(), n.config()
	if s == nil || s.cfg != cfg || time.Since(s.at) > surveyLifetime {
		s, _ = n.surveyClients(cfg)
	}
	return json.Marshal(s.shares)
}

// fetchOtherShares returns the client counts of all other processes by bucket, and describes the processes that have
// not sent theirs.
func (n *Node) fetchOtherShares(ctx context.Context) (shares map[string][]conversion.Share, missing string) {
	ctx, cancel := context.WithTimeout(ctx, conversionTimeout)
	defer cancel()
	results := slices.DeleteFunc(n.fleet.CallAll(ctx, conversionTopic, nil), func(r fleet.Result) bool { return r.Self })
	shares = map[string][]conversion.Share{}
	for i, r := range results {
		var theirs map[string]conversion.Share
		if r.Err == nil {
			results[i].Err = json.Unmarshal(r.Reply, &theirs)
		}
		for id, s := range theirs {
			shares[id] = append(shares[id], s)
		}
	}
	return shares, fleet.Failures(results)
}

// reviewConversions runs a review, and publishes the mismatches. It reports whether a mismatch may end soon.
// conversions.mu must be held.
func (n *Node) reviewConversions(ctx context.Context) (unsettled bool) {
	c, cfg := &n.conversions, n.config()
	c.noteLoweredLimits(cfg)
	own, convert := n.surveyClients(cfg)
	others := sync.OnceValues(func() (map[string][]conversion.Share, string) { return n.fetchOtherShares(ctx) })
	fitting, mismatches := map[string]bool{}, map[string]status.Mismatch{}
	for _, b := range cfg.EffectiveBuckets() {
		share := own.shares[strings.ToLower(b.ID)]
		if share.Affected == 0 && !c.loweredLimits[b.ID] {
			continue
		}
		theirs, missing := others()
		m := status.Mismatch{Verdict: conversion.Decide(share, theirs[strings.ToLower(b.ID)], b.ReserveConnections), Missing: missing}
		m.Exceeded = c.loweredLimits[b.ID] && m.Held > m.Limit
		m.Unconverted = share.Affected > 0 && (!m.Fits() || missing != "")
		if share.Affected > 0 && !m.Unconverted {
			fitting[b.ID] = true
		}
		if m.Exceeded || m.Unconverted {
			mismatches[b.ID] = m
			unsettled = unsettled || m.MayEndSoon(cfg.Inspects(b))
		}
	}
	if n.config() != cfg { // the survey may have used the old or the new routes, so the next review decides
		return true
	}
	convert(func(bucket string) bool { return fitting[bucket] })
	maps.DeleteFunc(c.loweredLimits, func(id string, _ bool) bool { return !mismatches[id].Exceeded })
	n.logMismatches(c.mismatches, mismatches)
	c.reviewedAt = time.Now()
	c.converting = len(fitting) > 0
	c.mismatches = mismatches
	n.status.Mismatches.Store(&mismatches)
	return unsettled
}

// noteLoweredLimits records which buckets have a lower limit in cfg than at the last review, and remembers cfg.
func (c *conversionState) noteLoweredLimits(cfg *configs.Config) {
	if cfg == c.reviewedConfig {
		return
	}
	for _, b := range cfg.EffectiveBuckets() {
		if was, existed := c.reviewedConfig.Bucket(b.ID); existed && b.MaxConnections < was.MaxConnections {
			c.loweredLimits[b.ID] = true
		}
	}
	c.reviewedConfig = cfg
}

func (n *Node) logMismatches(before, now map[string]status.Mismatch) {
	for id, m := range now {
		if m.Unconverted && !before[id].Unconverted {
			n.log.Warn("connected clients keep their pooling settings", "bucket", id, "clients", m.Affected, "needed", m.Needed, "limit", m.Limit, "missing", m.Missing)
		}
		if m.Exceeded && !before[id].Exceeded {
			n.log.Warn("connected clients hold more than the lowered limit", "bucket", id, "held", m.Held, "limit", m.Limit)
		}
	}
}

// convertAfterReload reviews the clients, and adds the outcome to the result of a reload.
func (n *Node) convertAfterReload(r *console.Reloaded) {
	c := &n.conversions
	c.mu.Lock()
	defer c.mu.Unlock()
	for start := time.Now(); n.reviewConversions(n.runCtx) && time.Since(start) < mismatchWait; {
		time.Sleep(mismatchPoll)
	}
	if c.converting {
		r.Changed = append(r.Changed, "connected clients get the stricter pooling settings at their next request")
	}
	ids := slices.Sorted(maps.Keys(c.mismatches))
	for _, id := range ids[:min(len(ids), maxMismatchWarnings)] {
		r.Warnings = append(r.Warnings, c.mismatches[id].Warnings(id)...)
	}
	if more := len(ids) - maxMismatchWarnings; more > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("further buckets with such a warning: %d. sluice status lists them", more))
	}
}

// runConversionReviews repeats the review until ctx ends. It thus converts clients once max_connections allows it, and
// cancels a pending conversion if new clients need those connections first.
func (n *Node) runConversionReviews(ctx context.Context) {
	c := &n.conversions
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(conversionPoll):
		}
		c.mu.Lock()
		remains := c.converting || len(c.mismatches) > 0
		if n.sessions.TakeUnconverted() || n.config() != c.reviewedConfig || remains && time.Since(c.reviewedAt) >= conversionInterval {
			n.reviewConversions(ctx)
		}
		c.mu.Unlock()
	}
}
