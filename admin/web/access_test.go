package web

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

// usersByRole has a user for each role, with the role as its name and "secret" as its password.
type usersByRole struct{}

func (usersByRole) Role(user, password, _ string) string {
	if password == "secret" && slices.Contains([]string{"stats", "operator", "admin"}, user) {
		return user
	}
	return ""
}

func pagesWith(a configs.Admin, users Users) *Pages {
	return &Pages{
		Admin: func() configs.Admin { return a }, Users: func() Users { return users },
		FromThisMachine:   func(r *http.Request) bool { return strings.HasPrefix(r.RemoteAddr, "127.") },
		FromAdministrator: func(r *http.Request) bool { return r.RemoteAddr != otherAccountsSocket },
	}
}

func localRequest(t *testing.T, pattern string, changes ...func(*http.Request)) *http.Request {
	method, path, ok := strings.Cut(strings.TrimSuffix(pattern, "{$}"), " ")
	if !ok {
		method, path = http.MethodGet, method
	}
	r := httptest.NewRequestWithContext(t.Context(), method, "http://127.0.0.1:8080"+path, nil)
	r.RemoteAddr = "127.0.0.1:50000"
	for _, change := range changes {
		change(r)
	}
	return r
}

func serve(h http.Handler, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func header(name, value string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set(name, value) }
}

func basic(user, password string) func(*http.Request) {
	return func(r *http.Request) { r.SetBasicAuth(user, password) }
}

func query(text string) func(*http.Request) { return func(r *http.Request) { r.URL.RawQuery = text } }

const otherAccountsSocket = "127.0.0.1:50001"

func otherAccount(r *http.Request) { r.RemoteAddr = otherAccountsSocket }

func remote(r *http.Request) { r.RemoteAddr = "192.0.2.1:50000" }

func TestEveryRouteEnforcesCredentials(t *testing.T) {
	t.Parallel()
	const none, scraper, stats, operator, admin = 0, 1, 2, 3, 4
	required := map[string]int{ // any other route must require admin
		"GET /health": none, "GET /health/live": none, "GET /health/ready": none, "GET /debug": none, "GET /debug/{$}": none, "GET /metrics": scraper,
		"GET /debug/actors": stats, "GET /debug/fleet": stats, "GET /debug/status": stats, "GET /debug/tenants": stats, "GET /debug/report": stats, "POST /debug/console": stats,
		"GET /debug/report/limit": stats, "GET /debug/history": stats,
		"DELETE /debug/actors": operator, "DELETE /debug/report": operator,
	}
	for _, c := range []struct {
		name                    string
		change                  func(*http.Request)
		withoutToken, withToken int
		anonymous               bool
	}{
		{"local", func(*http.Request) {}, admin, none, true},
		{"local, empty token", header("Authorization", "Bearer "), admin, none, true},
		{"another local account", otherAccount, none, none, true},
		{"another local account, with a token", func(r *http.Request) { otherAccount(r); query("token=right")(r) }, none, admin, false},
		{"remote", remote, none, none, true},
		{"another host name", func(r *http.Request) { r.Host = "other.example" }, none, none, true},
		{"stats", basic("stats", "secret"), stats, stats, false},
		{"operator", basic("operator", "secret"), operator, operator, false},
		{"admin", basic("admin", "secret"), admin, admin, false},
		{"wrong password", basic("admin", "wrong"), none, none, false},
		{"empty user and password", basic("", ""), none, none, false},
		{"malformed login", header("Authorization", "Basic !"), none, none, false},
		{"unknown scheme", header("Authorization", "Negotiate abc"), none, none, false},
		{"token", header("Authorization", "Bearer right"), admin, admin, false},
		{"token in the address", query("token=right"), admin, admin, false},
		{"token as password", basic("anyone", "right"), none, admin, false},
		{"wrong token", header("Authorization", "Bearer wrong"), admin, none, false},
		{"wrong token in the address", query("token=wrong"), admin, none, false},
		{"remote, with a token", func(r *http.Request) { remote(r); query("token=right")(r) }, none, admin, false},
		{"another host name, with a token", func(r *http.Request) { r.Host = "other.example"; query("token=right")(r) }, none, admin, false},
		{"stats, with a wrong token", func(r *http.Request) { basic("stats", "secret")(r); query("token=wrong")(r) }, stats, stats, false},
		{"metrics token", header("Authorization", "Bearer scrape"), scraper, scraper, false},
	} {
		for token, granted := range map[configs.Secret]int{"": c.withoutToken, "right": c.withToken} {
			p := pagesWith(configs.Admin{Token: token, MetricsToken: "scrape"}, usersByRole{})
			health, metrics, _ := p.Handlers()
			for _, to := range slices.Concat(p.healthRoutes(), p.metricsRoutes(), p.debugRoutes()) {
				need, listed := required[to.pattern]
				if !listed {
					need = admin
				}
				r, port := localRequest(t, to.pattern, c.change), health
				if need == scraper {
					port = metrics
				}
				ignoredToken := token == "" && granted == admin && !credentialsOf(r).basic
				if granted >= need && (need != scraper || !c.anonymous && !ignoredToken) {
					to.handler = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }
					if w := serve(p.requireRole(to), r); w.Code != http.StatusNoContent {
						t.Errorf("%s, token %q: %s is refused: %s", c.name, token.Reveal(), to.pattern, w.Body)
					}
				} else if w := serve(port, r); w.Code != http.StatusUnauthorized && w.Code != http.StatusForbidden {
					t.Errorf("%s, token %q: %s returns %d", c.name, token.Reveal(), to.pattern, w.Code)
				}
			}
		}
	}
}

func TestWhoSeesHealth(t *testing.T) {
	t.Parallel()
	p := pagesWith(configs.Admin{Token: "right", MetricsToken: "scrape"}, usersByRole{})
	for name, c := range map[string]struct {
		from, with func(*http.Request)
		want       bool
	}{
		"local":                  {otherAccount, query(""), true},
		"local, outdated token":  {otherAccount, query("token=wrong"), true},
		"remote":                 {remote, query(""), false},
		"remote, outdated token": {remote, query("token=wrong"), false},
		"remote, wrong password": {remote, basic("stats", "wrong"), false},
		"remote, token":          {remote, query("token=right"), true},
		"remote, metrics token":  {remote, query("token=scrape"), true},
		"remote, console user":   {remote, basic("stats", "secret"), true},
	} {
		if got := p.maySeeHealth(localRequest(t, "GET /health", c.from, c.with)); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestDenialNamesWhatWorks(t *testing.T) {
	t.Parallel()
	browser := header("Accept", "text/html")
	for _, c := range []struct {
		token     configs.Secret
		users     Users
		change    func(*http.Request)
		code      int
		want, not string
	}{
		{"right", nil, query(""), 403, "send admin.token", "localhost"},
		{"right", nil, query("token=wrong"), 403, "incorrect token; send admin.token", "admin.users"},
		{"right", nil, browser, 401, "enter it as the password", "localhost"},
		{"right", nil, func(r *http.Request) { browser(r); basic("", "typo")(r) }, 401, "incorrect user name or password", "localhost"},
		{"right", usersByRole{}, query(""), 401, "admin.users with the role admin", "localhost"},
		{"", nil, remote, 403, "connect to localhost", "send admin.token"},
		{"", nil, func(r *http.Request) { remote(r); query("token=old")(r) }, 403, "admin.token is not set", "send admin.token"},
		{"", usersByRole{}, basic("stats", "secret"), 403, "requires the role admin", "localhost"},
	} {
		health, _, _ := pagesWith(configs.Admin{Token: c.token}, c.users).Handlers()
		w := serve(health, localRequest(t, "POST /debug/reload", c.change))
		if text := w.Body.String(); w.Code != c.code || !strings.Contains(text, c.want) || strings.Contains(text, c.not) {
			t.Errorf("got %d %q, want %d with %q and without %q", w.Code, text, c.code, c.want, c.not)
		}
	}
}

func TestShortAddressesLeadToThePage(t *testing.T) {
	t.Parallel()
	shared, metrics, _ := pagesWith(configs.Admin{}, nil).Handlers()
	health, _, debug := pagesWith(configs.Admin{DebugAddr: "127.0.0.1:8081"}, nil).Handlers()
	for i, c := range []struct {
		port                   http.Handler
		path, accept, location string
	}{
		{shared, "/", "text/html", "/debug/actors"},
		{shared, "/?token=a%26b", "text/html", "/debug/actors?token=a%26b"},
		{shared, "/debug", "*/*", "/debug/actors"},
		{shared, "/debug/", "text/html", "/debug/actors"},
		{debug, "/", "text/html", "/debug/actors"},
		{shared, "/", "*/*", ""}, // a load balancer's health check
		{health, "/", "text/html", ""},
		{health, "/debug", "text/html", ""},
		{metrics, "/", "text/html", ""},
	} {
		w := serve(c.port, localRequest(t, c.path, header("Accept", c.accept)))
		if got := w.Header().Get("Location"); got != c.location || (w.Code == http.StatusNotFound) != (got == "") {
			t.Errorf("case %d, %s: status %d, location %q, want %q", i, c.path, w.Code, got, c.location)
		}
	}
}
