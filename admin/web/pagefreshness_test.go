package web_test

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// awaitOld waits until the page is marked as old within the viewport, and offers nothing to kill.
func (b *chromium) awaitOld() {
	b.t.Helper()
	b.awaitText("old", "All figures are old")
	b.awaitValue(`scrollY > 0 && !!document.elementFromPoint(innerWidth / 2, 5).closest("#old")`, "true")
	b.awaitValue(`getComputedStyle(document.querySelector("main")).filter`, "grayscale(1)")
	b.awaitCount("main button.danger, #status .pill", 0)
	if text := b.text("header"); strings.Contains(text, "live") {
		b.t.Error(text)
	}
}

// openScrolledDown opens the page of a node with one holder, and scrolls to its end.
func (b *chromium) openScrolledDown() *frontend {
	b.t.Helper()
	n := startPooledNode(b.t, 2)
	connectFrom(b.t, n, 1, "till", "TILL", pinCursor)
	f := b.openThroughFrontend(n)
	b.awaitCount("#holding button.danger", 1)
	b.eval("scrollTo(0, document.body.scrollHeight)")
	return f
}

func TestPageOfAHungNodeIsOldAfterFiveSeconds(t *testing.T) {
	b := startChromium(t)
	f := b.openScrolledDown()
	// The page's clocks stand still, so that the test sets the age of the figures.
	b.eval(`var skipped = 0; { const wall = Date.now(), monotonic = performance.now(); Date.now = () => wall + skipped; performance.now = () => monotonic + skipped }
		var requests = 0; { const original = fetch; fetch = (address, options) => (requests++, original(address, {...options, signal: null})) }`)
	b.awaitValue("requests > 4", "true") // earlier requests, which can time out, have ended
	resume := f.hang()
	nodetest.Eventually(t, "the page is old 4.75 s after the last answer", func() bool {
		return b.eval(`skipped = Math.min(feeds.overview.at.wall, feeds.status.at.wall) - Date.now() + skipped + 4750; document.body.className`) == "old"
	})
	b.eval("skipped += 5000") // an answer may have been on its way
	b.awaitOld()
	resume()
	b.awaitText("live", "live, ")
	b.awaitCount("#old p", 0)
	b.awaitCount("#holding button.danger", 1)
}

func TestPageOfADeadNodeIsOldWhereverItIsScrolled(t *testing.T) {
	b := startChromium(t)
	f := b.openScrolledDown()
	f.CloseClientConnections()
	f.Close()
	b.awaitOld()
	b.setViewport(390, true, "light")
	b.eval("scrollTo(0, document.body.scrollHeight / 2)")
	b.awaitOld()
}

func TestPageThatReturnsFromTheBackgroundIsOldAtOnce(t *testing.T) {
	b := startChromium(t)
	f := b.openScrolledDown()
	f.hang()
	// No timer can run within this script. As after a device's sleep, only the wall clock has advanced.
	shown := b.eval(`{ const now = Date.now; Date.now = () => now() + 600000 }
		document.dispatchEvent(new Event("visibilitychange")); document.getElementById("old").innerText + document.getElementById("live").innerText`)
	if !strings.Contains(shown, "All figures are old") || strings.Contains(shown, "live") {
		t.Error(shown)
	}
}

func TestPageAsksForAChangedPassword(t *testing.T) {
	b := startChromium(t)
	bucket := nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2, "app1")
	withPassword := func(password configs.Secret) *configs.Config {
		c := nodetest.Config(bucket)
		c.Admin.Token = pageToken // otherwise a local browser needs no login
		c.Admin.Users = []configs.AdminUser{{User: "ops", Password: password, Roles: []string{configs.RoleOperator}}}
		return c
	}
	n := nodetest.Start(t, withPassword(nodetest.Password))
	b.answerLoginPrompt("ops", nodetest.Password)
	b.openPage(n)
	b.awaitText("user", "signed in as ops (operator)")
	b.awaitStatus("ok")

	const newPassword = "Another-password-2"
	n.ReloadWith(t, withPassword(newPassword))
	b.awaitText("old", "no longer accepts your password")
	// The page's timers get many turns, and none may send a request.
	b.eval(`var requests = 0, ticks = 0; fetch = () => { requests++ }; setInterval(() => ticks++, 1000); document.dispatchEvent(new Event("visibilitychange"))`)
	b.awaitValue("ticks > 3", "true")
	if requests := b.eval("requests"); requests != "0" {
		t.Errorf("%s more failed logins", requests)
	}

	b.answerLoginPrompt("ops", newPassword)
	b.enter("#old button", "Sign in again")
	b.awaitText("live", "live, ")
}

func TestPageAsksForAChangedToken(t *testing.T) {
	b := startChromium(t)
	bucket := nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2, "app1")
	// With users, the node would prompt a browser for their passwords.
	for _, users := range [][]configs.AdminUser{nil, {{User: "ops", Password: nodetest.Password, Roles: []string{configs.RoleOperator}}}} {
		withToken := func(token configs.Secret) *configs.Config {
			c := nodetest.Config(bucket)
			c.Admin.Token, c.Admin.Users = token, users
			return c
		}
		n := nodetest.Start(t, withToken(pageToken))
		b.open("http://" + n.Addr("health").String() + "/debug/actors?token=" + pageToken)
		b.awaitText("live", "live, ")
		n.ReloadWith(t, withToken("another-"+pageToken))
		b.awaitText("old", "no longer accepts your password or token")
	}
	if log := strings.Join(b.pageProblems(), "\n"); strings.Contains(log, "status of 401") {
		t.Errorf("a poll has asked the browser to prompt: %s", log)
	}
}
