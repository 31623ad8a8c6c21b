// Package web serves a node's HTTP endpoints: /health, /metrics and the pages below /debug.
package web

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/auth/throttle"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/observation/history"
)

// Pages serves a node's HTTP routes.
type Pages struct {
	Node    *status.Node
	Metrics *telemetry.Metrics
	Log     *slog.Logger
	// Admin returns the current tokens. Without a metrics token, /metrics is open to all.
	Admin func() configs.Admin
	// FromThisMachine reports whether a request's sender is local. Such a caller gets all of /health.
	FromThisMachine func(*http.Request) bool
	// FromAdministrator reports whether that sender is root or the node's account, who need no token if none is set.
	FromAdministrator func(*http.Request) bool
	// Users are the logins of the console, nil if it has none.
	Users func() Users
	// Passwords throttles the failed logins of Users; nil throttles none.
	Passwords *throttle.Passwords
	// Command runs console commands for a user with a role. Canceling ctx interrupts them.
	Command func(ctx context.Context, who, role, from, text string) session.ConsoleAnswer
	// Report collects the readiness report for a user with a role.
	Report func(ctx context.Context, who, role string, q report.Query) report.Report
	// LimitReport predicts the waits at another limit.
	LimitReport func(ctx context.Context, who, role string, q report.Query, asked report.Question) report.LimitReport
	// History returns a bucket's day in the whole fleet, or false if no node has that bucket.
	History func(ctx context.Context, who, role, bucket string) (history.Chart, bool)
	// AskNodes yields each node's answer as it arrives.
	AskNodes func(ctx context.Context, who, role string, q status.PageQuery) iter.Seq[status.NodeAnswer]
	// Reload reads the configuration again.
	Reload func() error
	// TryReload returns why Reload would fail, and changes nothing.
	TryReload func() error
	// Upgrade replaces the running version by the installed one, and describes the outcome.
	Upgrade func(ctx context.Context, mode status.UpgradeMode, timeout time.Duration) (lines []string, err error)

	viewers sync.Map // *viewer values, by user and role
}

func (p *Pages) metrics(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	p.Metrics.Write(w)
}

// health serves /health. It returns status 503 only if the whole node should get no traffic. An
// unreachable bucket leaves the status at 200, so that a load balancer keeps sending the other
// buckets' clients.
func (p *Pages) health(w http.ResponseWriter, r *http.Request) {
	code := http.StatusOK
	if p.Node.Condition() != status.OK && !p.Node.Life.Phase().Replaced() {
		code = http.StatusServiceUnavailable
	}
	h := p.Node.Health()
	if !p.maySeeHealth(r) {
		writeJSON(w, code, map[string]string{"status": h.Status})
		return
	}
	writeJSON(w, code, h.Public())
}

func (p *Pages) ready(w http.ResponseWriter, r *http.Request) {
	// After an upgrade, the old process reports ready even though it accepts nobody. The load balancer is
	// asking about the node, and the new process accepts clients.
	if why := p.Node.Unready(); why != "" && !p.Node.Life.Phase().Replaced() {
		if !p.maySeeHealth(r) {
			why = "not ready"
		}
		http.Error(w, why, http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

// reload reads the configuration again, as SIGHUP and the console's RELOAD do.
func (p *Pages) reload(w http.ResponseWriter, r *http.Request) {
	if err := p.Reload(); err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	fmt.Fprintln(w, "reloaded")
}

func (p *Pages) check(w http.ResponseWriter, _ *http.Request) {
	if err := p.TryReload(); err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	fmt.Fprintln(w, "ok")
}

// upgrade starts an upgrade, as SIGUSR2 does. It normally responds once the new version accepts
// clients. If the two versions cannot run side by side, it responds earlier, before the old version
// drains.
func (p *Pages) upgrade(w http.ResponseWriter, r *http.Request) {
	drain, keep := r.URL.Query().Get("drain"), r.URL.Query().Get("keep-clients")
	switch {
	case drain != "" && drain != "0" && drain != "1":
		http.Error(w, "drain must be 0 or 1", http.StatusBadRequest)
	case keep != "" && keep != "0" && keep != "1", keep == "1" && drain == "1":
		http.Error(w, "keep-clients must be 0, or 1 without drain", http.StatusBadRequest)
	case drain == "1":
		p.upgradeWith(status.UpgradeWithDrain, w, r)
	case keep == "0":
		p.upgradeWith(status.UpgradeAllowingDrain, w, r)
	default:
		p.upgradeWith(status.UpgradeKeepingClients, w, r)
	}
}

// upgradeKeepingClients serves /debug/upgrade/keep-clients.
func (p *Pages) upgradeKeepingClients(w http.ResponseWriter, r *http.Request) {
	p.upgradeWith(status.UpgradeKeepingClients, w, r)
}

func (p *Pages) upgradeWith(mode status.UpgradeMode, w http.ResponseWriter, r *http.Request) {
	timeout, err := time.ParseDuration(cmp.Or(r.URL.Query().Get("timeout"), "0"))
	if err != nil || timeout < 0 {
		http.Error(w, "timeout must be a duration, such as 30s", http.StatusBadRequest)
		return
	}
	lines, err := p.Upgrade(r.Context(), mode, timeout)
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	for _, line := range lines {
		fmt.Fprintln(w, line)
	}
}

func writeJSON(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	_ = e.Encode(v) // the client may have disconnected
}
