package routing

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

// unpausedClients is a fleet with these numbers of unpaused clients, by bucket.
type unpausedClients map[string]int

func (unpausedClients) Paused(ClientGroup) bool { return false }

func (c unpausedClients) Census(_ context.Context, s Scope, everywhere bool) AffectedClients {
	if s.Unpaused && everywhere {
		return AffectedClients{Unpaused: c}
	}
	return AffectedClients{}
}

// hostsConfig returns the configuration of [tableOf], with confirm_new_hosts unless text begins with "off".
func hostsConfig(text string) *configs.Config {
	text, off := strings.CutPrefix(strings.TrimSpace(text), "off")
	c := *tableOf(text).Router.Config()
	c.ConfirmRedirects, c.ConfirmNewHosts = false, !off
	return &c
}

func liveWith(t *testing.T, c *configs.Config, clients Clients) *Live {
	t.Helper()
	l := startLive(t, tenants, nil, nil)
	l.table.Store(NewTable(c, nil))
	l.o.Clients = clients
	return l
}

func refusal(t *testing.T, err error) RedirectError {
	t.Helper()
	e, ok := errors.AsType[RedirectError](err)
	if !ok && err != nil {
		t.Fatal(err)
	}
	return e
}

func TestNewHosts(t *testing.T) {
	for name, tc := range map[string]struct{ steps, want string }{ // want is what the last step must confirm
		"no change":                 {"b1=h1 | b1=H1", ""},
		"new host":                  {"b1=h1 b2=h2 | b1=h1 b2=H3", "b2=h3 b2> 2"},
		"no unpaused clients":       {"b1=h1 idle=h2 | b1=h1 idle=h3", ""},
		"new bucket":                {"b1=h1 | b1=h1 b2=h2", ""},
		"renamed":                   {"b1=h1 | x/b1=h1", ""},
		"renamed and moved":         {"b1=h1 | x/b1=h3", "x=h3 x> 1"},
		"another bucket's":          {"b1=h1 b2=h2 | b1=h2 b2=h2", "b1=h2 b1>b2 1"},
		"shared server moves":       {"b1=h1 b2=h1 | b1=h3 b2=h3", "b1=h3 b1> 1, b2=h3 b2> 2"},
		"without the key":           {"off b1=h1 | off b1=h3", ""},
		"key is added":              {"off b1=h1 | b1=h3", "b1=h3 b1> 1"},
		"key is removed":            {"b1=h1 | off b1=h3", "b1=h3 b1> 1"},
		"failover hosts":            {"b1=h1+h8 | b1=h1+h9", ""},
		"failover host is promoted": {"b1=h1+h9 | b1=h9", ""},
		"host is demoted":           {"b1=h1 | b1=h3+h1", "b1=h3 b1> 1"},
		"return":                    {"b1=h1 | b1=h3 | b1=h3 | b1=h1", ""},
		"return after a promotion":  {"b1=h1+h9 | b1=h9 | b1=h1", ""},
		"return after a standby":    {"b1=h1 | b1=h3 | b1=h3+h9 | b1=h1+h9", ""},
		"return after a rename":     {"b1=h1 | b1=h3 | b2/b1=h3 | b2/b1=h1", ""},
		"the same mistake again":    {"b1=h1 | b1=h3 | b1=h1 | b1=h3", "b1=h3 b1> 1"},
		"an earlier address":        {"b1=h1 | b1=h3 | b1=h4 | b1=h1", "b1=h1 b1> 1"},
		"another's previous host":   {"b1=h1 b2=h2 | b1=h3 b2=h2 | b1=h3 b2=h1", "b2=h1 b2> 2"},
	} {
		t.Run(name, func(t *testing.T) {
			steps := strings.Split(tc.steps, "|")
			l := liveWith(t, hostsConfig(steps[0]), unpausedClients{"b1": 1, "b2": 2})
			for _, step := range steps[1 : len(steps)-1] {
				p, err := l.Plan(t.Context(), hostsConfig(step), Consent{Redirect: func(Redirect) bool { return true }})
				if err != nil {
					t.Fatal(err)
				}
				l.Apply(p)
			}
			last := hostsConfig(steps[len(steps)-1])
			_, reloadErr := l.Plan(t.Context(), last, Consent{})
			_, _, upgradeErr := l.PlanUpgrade(t.Context(), last)
			if reload, upgrade := summarize(refusal(t, reloadErr)), summarize(refusal(t, upgradeErr)); reload != tc.want || upgrade != tc.want {
				t.Errorf("a reload refuses %q and an upgrade %q, want %q", reload, upgrade, tc.want)
			}
		})
	}
}

func TestAddressThatBothKeysRefuseNeedsOneConfirmation(t *testing.T) {
	l, next := liveWith(t, hostsConfig("b1=h1 b2=h2"), unpausedClients{"b1": 1}), hostsConfig("b1=h2 b2=h2")
	next.ConfirmRedirects = true
	if _, err := l.Plan(t.Context(), next, Consent{}); len(refusal(t, err)) != 1 || !strings.HasPrefix(err.Error(), "confirm_redirects is set") {
		t.Fatal(err)
	}
	if p, err := l.Plan(t.Context(), next, Consent{Redirect: ConfirmTokens([]string{"b1=h2:1433"})}); err != nil || len(p.Redirects) != 1 {
		t.Error(p.Redirects, err)
	}
}

func TestNewHostsOfManyBuckets(t *testing.T) {
	const buckets = 120
	var old, next strings.Builder
	clients := unpausedClients{}
	for i := range buckets {
		fmt.Fprintf(&old, " b%d=old%d", i, i)
		fmt.Fprintf(&next, " b%d=new%d", i, i)
		clients[fmt.Sprint("b", i)] = 1
	}
	l, c := liveWith(t, hostsConfig(old.String()), clients), hostsConfig(next.String())
	_, err := l.Plan(t.Context(), c, Consent{})
	l.Refuse(refusal(t, err))
	for _, want := range []string{"confirm_new_hosts is set", "--redirect b0=new0:1433 ", "and 117 more", "column confirmation of SHOW REDIRECTS"} {
		if text := err.Error(); !strings.Contains(text, want) || len(text) > 1000 || !IsRefusal(text) {
			t.Errorf("no %s in %s", want, text)
		}
	}
	var tokens []string
	refused, _ := l.Redirects()
	for _, r := range refused {
		tokens = append(tokens, r.Token())
	}
	if _, err := l.Plan(t.Context(), c, Consent{Redirect: ConfirmTokens(tokens[1:])}); summarize(refusal(t, err)) != "b0=new0 b0> 1" {
		t.Errorf("with one confirmation missing: %v", err)
	}
	p, err := l.Plan(t.Context(), c, Consent{Redirect: ConfirmTokens(tokens)})
	if err != nil {
		t.Fatal(err)
	}
	l.Apply(p)
	if refused, applied := l.Redirects(); len(refused)+len(applied)+len(p.Redirects) > 0 {
		t.Errorf("confirmed hosts are reported: %v, %v, %v", refused, applied, p.Redirects)
	}
}

func TestPreviousHostSurvivesAnUpgrade(t *testing.T) {
	_, h, err := liveWith(t, hostsConfig("b1=h1+h3"), unpausedClients{}).PlanUpgrade(t.Context(), hostsConfig("b1=h3"))
	current, marshalErr := json.Marshal(h)
	if err != nil || marshalErr != nil {
		t.Fatal(err, marshalErr)
	}
	var inherited History
	if err := json.Unmarshal(current, &inherited); err != nil {
		t.Fatal(err)
	}
	l := liveWith(t, hostsConfig("b1=h3"), unpausedClients{"b1": 1})
	l.Inherit(inherited)
	if _, err := l.Plan(t.Context(), hostsConfig("b1=h1"), Consent{}); err != nil {
		t.Error(err)
	}
}
