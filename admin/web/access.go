package web

import (
	"context"
	"crypto/subtle"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/auth/throttle"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/socketowner"
)

// Roles that only HTTP has.
const (
	roleNone    = ""
	roleMetrics = "metrics" // granted by admin.metrics_token
)

// roles is in ascending order. Each role includes those before it.
var roles = []string{roleNone, roleMetrics, configs.RoleStats, configs.RoleOperator, configs.RoleAdmin}

// Users are the logins of the console.
type Users interface {
	// Role returns the highest role of a user, or "" for a wrong name or password, which it logs.
	Role(user, password, from string) string
}

// caller is the sender of a request.
type caller struct {
	name      string // a user of admin.users, or status.HTTPUser
	role      string
	throttled bool // the login was rejected after too many failures
}

func (c caller) has(role string) bool {
	return slices.Index(roles, c.role) >= slices.Index(roles, role)
}

// credentials holds the token or login that a request presents.
type credentials struct {
	token          string
	user, password string
	basic          bool // user and password were sent
	nonBearer      bool // an authentication scheme other than Bearer was used, such as Basic
}

// credentialsOf reads a request's credentials. An empty token counts as none, because scripts
// send one when their variable is not set.
func credentialsOf(r *http.Request) (c credentials) {
	header := strings.TrimSpace(r.Header.Get("Authorization"))
	if scheme, token, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "Bearer") {
		header, c.token = "", strings.TrimSpace(token)
	}
	if c.token == "" {
		c.token = r.URL.Query().Get("token")
	}
	c.user, c.password, c.basic = r.BasicAuth()
	c.nonBearer = header != ""
	return c
}

func (c credentials) any() bool { return c.token != "" || c.nonBearer }

// containToken reports whether the credentials contain the given token. The token is also accepted as
// the password of any user name, because that is all that a browser can prompt for.
func (c credentials) containToken(token configs.Secret) bool {
	want := []byte(token.Reveal())
	return token != "" && subtle.ConstantTimeCompare([]byte(c.token), want)|subtle.ConstantTimeCompare([]byte(c.password), want) == 1
}

// authenticate returns the sender of r and the sender's role. No other function grants a role. A valid
// token or login gives its configured role, and wrong credentials give none, even on loopback. A
// loopback request without credentials from root or the node's account gets the admin role, unless admin.token is set.
func (p *Pages) authenticate(r *http.Request, given credentials, a configs.Admin) caller {
	if given.containToken(a.Token) || !given.any() && a.Token == "" && isLoopback(r) && p.FromAdministrator(r) {
		return caller{name: status.HTTPUser, role: configs.RoleAdmin}
	}
	if users := p.Users(); given.basic && users != nil && !given.containToken(a.MetricsToken) {
		return p.logIn(users, given, r.RemoteAddr)
	}
	if given.containToken(a.MetricsToken) {
		return caller{name: status.HTTPUser, role: roleMetrics}
	}
	return caller{}
}

// maySeeHealth reports whether the sender of r gets more than the status from /health. A local caller needs no
// credentials, so that scripts on the node can watch it.
func (p *Pages) maySeeHealth(r *http.Request) bool {
	return p.FromThisMachine(r) || p.authenticate(r, credentialsOf(r), p.Admin()).has(roleMetrics)
}

// logIn checks a user's password, subject to clients.failed_logins. Tokens and loopback access are never throttled, so
// guesses cannot lock out a node's local commands.
func (p *Pages) logIn(users Users, given credentials, from string) (c caller) {
	address, _, _ := net.SplitHostPort(from)
	c.name = given.user
	c.throttled = p.Passwords.Check(throttle.Source{Realm: throttle.HTTP, User: given.user, Address: address}, given.password, time.Now(), func() bool {
		c.role = users.Role(given.user, given.password, from)
		return c.role != roleNone
	})
	return c
}

type callerKey struct{}

// callerOf returns the caller of a request to a route that requires a role.
func callerOf(r *http.Request) caller {
	c, _ := r.Context().Value(callerKey{}).(caller)
	return c
}

// requireRole wraps a route's handler, so that a caller without the required role gets status 401, 403 or
// 429. It also rejects cross-origin requests that change state, which another site could send through
// an operator's browser.
func (p *Pages) requireRole(to route) http.Handler {
	return http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a := p.Admin()
		if to.role == roleNone || to.role == roleMetrics && a.MetricsToken == "" {
			to.handler(w, r)
			return
		}
		given := credentialsOf(r)
		if a.Token == "" && to.role != roleMetrics && !given.containToken(a.MetricsToken) {
			given.token = "" // a node without a token ignores a presented token, so that one script works on all nodes
		}
		c := p.authenticate(r, given, a)
		// If admin.metrics_token is set, even local callers need credentials to read the metrics.
		if c.has(to.role) && (given.any() || to.role != roleMetrics) {
			to.handler(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, c)))
			return
		}
		if c.throttled {
			http.Error(w, "access denied: login throttled after too many failed attempts; check the password, wait a few seconds, and retry (clients.failed_logins)", http.StatusTooManyRequests)
			return
		}
		code, hasUsers := http.StatusForbidden, p.Users() != nil
		if shouldPrompt(r, hasUsers, a.Token != "") {
			w.Header().Set("WWW-Authenticate", `Basic realm="admin.users"`)
			code = http.StatusUnauthorized
		}
		http.Error(w, "access denied: "+denialMessage(c, given, a, to.role, hasUsers), code)
	}))
}

// pageHeader marks the requests of the status page's script.
const pageHeader = "Sluice-Page"

// shouldPrompt reports whether a denial has status 401, which makes a browser prompt for credentials, and prompt again
// after a typo. A prompt would suspend a request of the page's script, so the page could not say what has happened.
func shouldPrompt(r *http.Request, hasUsers, hasToken bool) bool {
	switch {
	case r.Header.Get(pageHeader) != "":
		return false
	case wantsHTML(r):
		return hasUsers || hasToken
	}
	return hasUsers && r.Header.Get("Authorization") == ""
}

// denialMessage explains why a caller lacks a role, and names only remedies that work on this node.
func denialMessage(c caller, given credentials, a configs.Admin, role string, hasUsers bool) string {
	var reason string
	switch {
	case c.has(configs.RoleStats):
		return "this request requires the role " + role
	case c.role == roleMetrics:
		reason = "admin.metrics_token is valid only for /metrics; "
	case given.basic:
		reason = "incorrect user name or password; "
	case given.any():
		reason = "incorrect token; "
	}
	var remedy string
	switch {
	case role == roleMetrics:
		return reason + "admin.metrics_token is required"
	case a.Token != "":
		remedy = "send admin.token (sluice commands read SLUICE_ADMIN_TOKEN; in a browser, enter it as the password)"
	case socketowner.Supported:
		remedy = "admin.token is not set, so connect to localhost on the node without credentials, as root or as the node's account"
	default:
		remedy = "admin.token is not set, which this operating system needs; set admin.token_file, and reload the node"
	}
	if hasUsers {
		remedy += ", or log in as one of admin.users with the role " + role
	}
	return reason + remedy
}

// isLoopback reports whether both the remote address and the Host header of r are loopback. The
// address alone is not enough: a web page in a local browser could make its own host name resolve to
// 127.0.0.1 (DNS rebinding).
func isLoopback(r *http.Request) bool {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil || !net.ParseIP(host).IsLoopback() {
		return false
	}
	name := r.Host
	if h, _, err := net.SplitHostPort(name); err == nil {
		name = h
	}
	return name == "localhost" || net.ParseIP(strings.Trim(name, "[]")).IsLoopback()
}
