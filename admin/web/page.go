package web

import (
	"crypto/rand"
	"embed"
	"html/template"
	"net/http"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

var (
	//go:embed page/page.html
	pageHTML string
	//go:embed page/page.css
	pageStyle template.CSS
	//go:embed page/*.js
	scriptFiles embed.FS

	debugPage  = template.Must(template.New("debug").Parse(pageHTML))
	pageScript = joinScripts("dom", "clients", "buckets", "fleet", "freshness", "lists", "holders", "day", "savedtables", "health", "pauses", "report", "main")
)

// joinScripts returns the page's scripts in the order in which they must run.
func joinScripts(names ...string) template.JS {
	var all []byte
	for _, name := range names {
		script, _ := scriptFiles.ReadFile("page/" + name + ".js") // the browser tests fail if one is missing
		all = append(all, script...)
	}
	return template.JS(all)
}

// page serves the status page, which fetches its data from /debug/actors, /debug/status and /debug/fleet.
// Its address may contain the token, so browsers are told not to send it to other sites.
func (p *Pages) page(w http.ResponseWriter, r *http.Request) {
	nonce := rand.Text()
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; img-src data:; connect-src 'self'; style-src 'nonce-"+nonce+"'; script-src 'nonce-"+nonce+"'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
	h.Set("Referrer-Policy", "no-referrer")
	err := debugPage.Execute(w, struct {
		Node, User, Nonce string
		MayKill           bool
		Style             template.CSS
		Script            template.JS
	}{p.Node.Name(), describeCaller(callerOf(r)), nonce, callerOf(r).has(configs.RoleOperator), pageStyle, pageScript})
	if err != nil {
		p.Log.Debug("failed to send status page", "err", err)
	}
}

// describeCaller says who is signed in.
func describeCaller(c caller) string {
	if c.name == status.HTTPUser {
		return "signed in as administrator"
	}
	return "signed in as " + status.Printable(c.name) + " (" + c.role + ")"
}
