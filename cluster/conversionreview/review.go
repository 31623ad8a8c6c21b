// Package conversionreview decides when connected clients get a reload's stricter pooling settings (package conversion).
// A review compares the connected clients of the whole fleet with the configuration. It converts a bucket's
// clients if max_connections is high enough. It also detects limits that were lowered below the number of
// connections that clients hold. Each process reviews its own clients after a reload, and repeats that while
// a Mismatch remains.
package conversionreview

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/actors/session/conversion"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/sleep"
)

// Topic is the topic of the call that returns a process's client counts, by bucket id in lower case.
const Topic = "conversion.v1"

const (
	reviewPoll     = time.Second     // how often a process checks whether a review is due
	reviewInterval = 5 * time.Second // the time between reviews while a mismatch remains
	callTimeout    = 3 * time.Second // limits the call to other processes
	// A reload waits up to mismatchWait before it warns of a mismatch that may end soon.
	mismatchWait = 3 * time.Second
	mismatchPoll = 200 * time.Millisecond
	// surveyLifetime is how long a survey is cached for other processes, so that its cost does not grow with the
	// fleet.
	surveyLifetime = time.Second
)

// Mismatch is a conflict between a bucket's configuration and the fleet's connected clients.
type Mismatch struct {
	conversion.Verdict
	Missing     string // the processes that have not reported their clients, and why
	Unconverted bool   // connected clients keep their old pooling settings, although a reload has made them stricter
	Exceeded    bool   // clients hold more connections than a lowered limit
}

// MayEndSoon reports whether the mismatch may end by itself: another process has yet to reload, or the bucket has
// inspection, which may yet release idle transactions.
func (m Mismatch) MayEndSoon(inspects bool) bool {
	return !m.Settled || m.Exceeded && inspects
}

// Reviewer runs the reviews of one process.
type Reviewer struct {
	sessions *session.Server
	config   func() *configs.Config
	callAll  fleet.CallFunc
	log      *slog.Logger

	latestSurvey atomic.Pointer[survey]
	mismatches   atomic.Pointer[map[string]Mismatch]

	mu             sync.Mutex      // held during a review
	reviewedConfig *configs.Config // the configuration of the last review
	reviewedAt     time.Time       // when the last review ended
	loweredLimits  map[string]bool // the buckets whose limit was lowered, and may still be exceeded
	converting     bool            // some client will be converted at its next request
}

// New returns a Reviewer. config returns the running configuration.
func New(sessions *session.Server, config func() *configs.Config, callAll fleet.CallFunc, log *slog.Logger) *Reviewer {
	c := &Reviewer{sessions: sessions, config: config, callAll: callAll, log: log, reviewedConfig: config(), loweredLimits: map[string]bool{}}
	c.mismatches.Store(new(map[string]Mismatch))
	return c
}

// Mismatches returns the result of the last review, by bucket id. The caller must not modify it.
func (c *Reviewer) Mismatches() map[string]Mismatch { return *c.mismatches.Load() }

// survey has this process's client counts for each bucket, as counted under the configuration cfg.
type survey struct {
	cfg    *configs.Config
	at     time.Time
	shares map[string]conversion.Share
}

func (c *Reviewer) surveyClients(cfg *configs.Config) (s *survey, convert func(fits func(bucket string) bool)) {
	counts, convert := c.sessions.SurveyConversions()
	s = &survey{cfg, time.Now(), map[string]conversion.Share{}}
	h := fnv.New64a()
	_ = json.NewEncoder(h).Encode(cfg.Routes) // encoding plain values cannot fail
	routes := h.Sum64()
	for _, b := range cfg.EffectiveBuckets() {
		h.Reset()
		_, _ = fmt.Fprint(h, routes, b.Pooling, b.Pins.Raise)
		s.shares[strings.ToLower(b.ID)] = conversion.Share{Count: counts[b.ID], Limit: b.MaxConnections, Rules: h.Sum64()}
	}
	c.latestSurvey.Store(s)
	return s, convert
}

// Serve handles Topic.
func (c *Reviewer) Serve(context.Context, string, []byte) ([]byte, error) {
	s, cfg := c.latestSurvey.Load(), c.config()
	if s == nil || s.cfg != cfg || time.Since(s.at) > surveyLifetime {
		s, _ = c.surveyClients(cfg)
	}
	return json.Marshal(s.shares)
}

// fetchOtherShares returns the client counts of all other processes by bucket, and describes the processes that have
// not sent theirs.
func (c *Reviewer) fetchOtherShares(ctx context.Context) (shares map[string][]conversion.Share, missing string) {
	results := slices.DeleteFunc(c.callAll.Within(ctx, callTimeout, Topic, nil), func(r fleet.Result) bool { return r.Self })
	shares = map[string][]conversion.Share{}
	for i, r := range results {
		var theirs map[string]conversion.Share
		results[i].Err = r.Decode(&theirs)
		for id, s := range theirs {
			shares[id] = append(shares[id], s)
		}
	}
	return shares, fleet.Failures(results)
}

// review runs a review, and publishes the mismatches. It reports whether a mismatch may end soon.
// mu must be held.
func (c *Reviewer) review(ctx context.Context) (unsettled bool) {
	cfg := c.config()
	c.noteLoweredLimits(cfg)
	own, convert := c.surveyClients(cfg)
	others := sync.OnceValues(func() (map[string][]conversion.Share, string) { return c.fetchOtherShares(ctx) })
	fitting, mismatches := map[string]bool{}, map[string]Mismatch{}
	for _, b := range cfg.EffectiveBuckets() {
		share := own.shares[strings.ToLower(b.ID)]
		if share.Affected == 0 && !c.loweredLimits[b.ID] {
			continue
		}
		theirs, missing := others()
		m := Mismatch{Verdict: conversion.Decide(share, theirs[strings.ToLower(b.ID)], b.ReserveConnections), Missing: missing}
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
	if c.config() != cfg { // the survey may have used the old or the new routes, so the next review decides
		return true
	}
	convert(func(bucket string) bool { return fitting[bucket] })
	maps.DeleteFunc(c.loweredLimits, func(id string, _ bool) bool { return !mismatches[id].Exceeded })
	c.logMismatches(c.Mismatches(), mismatches)
	c.reviewedAt = time.Now()
	c.converting = len(fitting) > 0
	c.mismatches.Store(&mismatches)
	return unsettled
}

// noteLoweredLimits records which buckets have a lower limit in cfg than at the last review, and remembers cfg.
func (c *Reviewer) noteLoweredLimits(cfg *configs.Config) {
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

func (c *Reviewer) logMismatches(before, now map[string]Mismatch) {
	for id, m := range now {
		if m.Unconverted && !before[id].Unconverted {
			c.log.Warn("connected clients keep their pooling settings", "bucket", id, "clients", m.Affected, "needed", m.Needed, "limit", m.Limit, "missing", m.Missing)
		}
		if m.Exceeded && !before[id].Exceeded {
			c.log.Warn("connected clients hold more than the lowered limit", "bucket", id, "held", m.Held, "limit", m.Limit)
		}
	}
}

// AfterReload reviews the clients, and reports whether any will be converted at its next request.
func (c *Reviewer) AfterReload(ctx context.Context) (converting bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for start := time.Now(); c.review(ctx) && time.Since(start) < mismatchWait; {
		time.Sleep(mismatchPoll)
	}
	return c.converting
}

// Run repeats the review until ctx ends. It thus converts clients once max_connections allows it, and
// cancels a pending conversion if new clients need those connections first.
func (c *Reviewer) Run(ctx context.Context) {
	for sleep.For(ctx, reviewPoll) {
		c.mu.Lock()
		remains := c.converting || len(c.Mismatches()) > 0
		if c.sessions.TakeUnconverted() || c.config() != c.reviewedConfig || remains && time.Since(c.reviewedAt) >= reviewInterval {
			c.review(ctx)
		}
		c.mu.Unlock()
	}
}
