package web

import (
	"crypto/rand"
	_ "embed"
	"html/template"
	"net/http"

	"sluice.internal/sluice.git/configs"
)

var (
	//go:embed page/page.html
	pageHTML string
	//go:embed page/page.css
	pageStyle template.CSS
	//go:embed page/dom.js
	domScript template.JS
	//go:embed page/clients.js
	clientsScript template.JS
	//go:embed page/buckets.js
	bucketsScript template.JS
	//go:embed page/fleet.js
	fleetScript template.JS
	//go:embed page/health.js
	healthScript template.JS
	//go:embed page/pauses.js
	pausesScript template.JS
	//go:embed page/report.js
	reportScript template.JS
	//go:embed page/main.js
	mainScript template.JS

	debugPage = template.Must(template.New("debug").Parse(pageHTML))
)

// page serves the status page, which fetches its data from /debug/actors, /debug/status and /debug/fleet.
// Its address may contain the token, so browsers are told not to send it to other sites.
func (p *Pages) page(w http.ResponseWriter, r *http.Request) {
	nonce := rand.Text()
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; img-src data:; connect-src 'self'; style-src 'nonce-"+nonce+"'; script-src 'nonce-"+nonce+"'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
	h.Set("Referrer-Policy", "no-referrer")
	err := debugPage.Execute(w, struct {
		Node, Nonce string
		MayKill     bool
		Style       template.CSS
		Script      template.JS
	}{p.Node.Name(), nonce, callerOf(r).has(configs.RoleOperator), pageStyle, domScript + clientsScript + bucketsScript + fleetScript + healthScript + pausesScript + reportScript + mainScript})
	if err != nil {
		p.Log.Debug("failed to send status page", "err", err)
	}
}
