package rig

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/internal/fetch"
)

// Health is the part of /health that the rig reads.
type Health struct {
	Status  string `json:"status"`
	Ledger  any    `json:"ledger"` // ledger state, as any JSON type
	Buckets []struct {
		ID      string `json:"id"`
		Open    int    `json:"open"`
		Idle    int    `json:"idle"`
		InUse   int    `json:"in_use"`
		Waiting int    `json:"waiting"`
	} `json:"buckets"`
}

// Probe checks the nodes' health, as a load balancer does.
type Probe struct {
	http *http.Client

	mu     sync.Mutex
	up     map[int]bool   // whether each node responded to the last health check
	ledger map[int]string // the last reported ledger state
}

// ProbeEvery is the time between two checks; one that is not answered in
// probeTimeout has failed.
const (
	ProbeEvery   = 150 * time.Millisecond
	probeTimeout = 400 * time.Millisecond
)

func newProbe() *Probe {
	return &Probe{
		http: &http.Client{Timeout: probeTimeout, Transport: &http.Transport{DisableKeepAlives: true}},
		up:   map[int]bool{}, ledger: map[int]string{},
	}
}

// Ready reports whether a node passes its readiness check.
func (p *Probe) Ready(ctx context.Context, n *Node) bool {
	_, code, err := p.Get(ctx, n, "/health/ready")
	return err == nil && code == http.StatusOK
}

// Health fetches a node's /health page.
func (p *Probe) Health(ctx context.Context, n *Node) (Health, error) {
	var h Health
	body, _, err := p.Get(ctx, n, "/health")
	if err != nil {
		return h, err
	}
	if err := json.Unmarshal(body, &h); err != nil {
		return h, fmt.Errorf("%s: /health: %w", n.Name, err)
	}
	return h, nil
}

// Get asks a node for a page of its health port.
func (p *Probe) Get(ctx context.Context, n *Node, path string) ([]byte, int, error) {
	if token := n.cluster.opts.AdminToken; path == "/health" && token != "" { // a node in another network shows strangers only its status
		path += "?token=" + url.QueryEscape(token)
	}
	return fetch.Get(ctx, p.http, "http://"+n.Addr(n.Ports.Health)+path)
}

// Watch checks a node again and again until ctx ends.
func (p *Probe) Watch(ctx context.Context, n *Node) {
	for {
		up, ledger := n.Running() && p.Ready(ctx, n), []byte(nil)
		if up {
			if h, err := p.Health(ctx, n); err == nil {
				ledger, _ = json.Marshal(h.Ledger) // cannot fail: the value was decoded from JSON
			}
		}
		p.mu.Lock()
		p.up[n.Index] = up
		if ledger != nil {
			p.ledger[n.Index] = string(ledger)
		}
		p.mu.Unlock()
		if !Sleep(ctx, ProbeEvery) {
			return
		}
	}
}

// IsUp is the result of the last check of a node.
func (p *Probe) IsUp(index int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.up[index]
}

// Ledgers returns the last reported ledger state of each node that is up, in node order.
func (p *Probe) Ledgers(nodes int) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []string
	for i := 1; i <= nodes; i++ {
		if p.up[i] {
			all = append(all, p.ledger[i])
		}
	}
	return all
}
