package web

import (
	"fmt"
	"net/http"
	"net/http/pprof"
	"net/url"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// pagePath is the address of the status page.
const pagePath = "/debug/actors"

// route is a pattern of http.ServeMux with the role that it requires.
type route struct {
	pattern string
	role    string
	handler http.HandlerFunc
}

// Handlers returns the handlers for the health, metrics and debug ports. If admin.debug_addr is not
// set, debug is nil and the health port serves /debug too.
func (p *Pages) Handlers() (health, metrics, debug http.Handler) {
	const healthPaths = "/health, /health/live, /health/ready"
	metrics = p.mux(p.metricsRoutes(), root("/metrics", false))
	if p.Admin().DebugAddr == "" {
		return p.mux(append(p.healthRoutes(), p.debugRoutes()...), root(healthPaths+", "+pagePath, true)), metrics, nil
	}
	return p.mux(p.healthRoutes(), root(healthPaths, false)), metrics, p.mux(p.debugRoutes(), root(pagePath, true))
}

func (p *Pages) mux(routes []route, root route) http.Handler {
	mux := http.NewServeMux()
	for _, r := range append(routes, root) {
		mux.Handle(r.pattern, p.requireRole(r))
	}
	return mux
}

func (p *Pages) healthRoutes() []route {
	return []route{
		{"GET /health", roleNone, p.health},
		{"GET /health/live", roleNone, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") }},
		{"GET /health/ready", roleNone, p.ready},
	}
}

func (p *Pages) metricsRoutes() []route {
	return []route{{"GET /metrics", roleMetrics, compressed(p.metrics)}}
}

func (p *Pages) debugRoutes() []route {
	return []route{
		{"GET /debug", roleNone, redirectToPage},
		{"GET /debug/{$}", roleNone, redirectToPage},
		{"GET /debug/actors", configs.RoleStats, compressed(p.actors)},
		{"DELETE /debug/actors", configs.RoleOperator, p.killSession},
		{"GET /debug/fleet", configs.RoleStats, p.fleet},
		{"GET /debug/status", configs.RoleStats, p.summary},
		{"GET /debug/tenants", configs.RoleStats, p.tenants},
		{"GET /debug/report", configs.RoleStats, compressed(p.report)},
		{"GET /debug/report/limit", configs.RoleStats, compressed(p.limitReport)},
		{"GET /debug/history", configs.RoleStats, compressed(p.history)},
		{"DELETE /debug/report", configs.RoleOperator, p.report},
		{"POST /debug/console", configs.RoleStats, p.command},
		{"GET /debug/metrics", configs.RoleAdmin, compressed(p.metrics)},
		{"POST /debug/check", configs.RoleAdmin, p.check},
		{"POST /debug/reload", configs.RoleAdmin, p.reload},
		{"POST /debug/upgrade", configs.RoleAdmin, p.upgrade},
		{"POST /debug/upgrade/keep-clients", configs.RoleAdmin, p.upgradeKeepingClients},
		{"/debug/pprof/", configs.RoleAdmin, pprof.Index},
		{"/debug/pprof/profile", configs.RoleAdmin, pprof.Profile},
		{"/debug/pprof/symbol", configs.RoleAdmin, pprof.Symbol},
		{"/debug/pprof/trace", configs.RoleAdmin, pprof.Trace},
	}
}

// root returns the route for "/". If hasPage is true, browsers are redirected to the status page.
// Every other request gets status 404 with the port's paths. A load balancer checks "/" by default,
// and would count a redirect as healthy.
func root(paths string, hasPage bool) route {
	return route{"GET /{$}", roleNone, func(w http.ResponseWriter, r *http.Request) {
		if hasPage && wantsHTML(r) {
			redirectToPage(w, r)
			return
		}
		http.Error(w, "not found; available paths: "+paths, http.StatusNotFound)
	}}
}

// redirectToPage redirects to the status page. It keeps the query, which may contain the token.
func redirectToPage(w http.ResponseWriter, r *http.Request) {
	http.Redirect(w, r, (&url.URL{Path: pagePath, RawQuery: r.URL.RawQuery}).String(), http.StatusFound)
}

func wantsHTML(r *http.Request) bool { return strings.Contains(r.Header.Get("Accept"), "text/html") }
