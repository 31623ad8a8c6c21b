package report

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/observation/readiness"
)

// withApp adds an application with 10 clients to a bucket of 80, which otherwise needs 8 connections.
func withApp(id, name string, findings ...readiness.Finding) Observation {
	o := observation(id, 80, 8)
	o.Apps = append(o.Apps, readiness.App{Name: name, Usage: readiness.Usage{PeakConnections: 10, Clients: 10}, Findings: findings})
	return o
}

func TestRefusedApplicationsKeepSessionPooling(t *testing.T) {
	for _, reason := range []string{readiness.ReasonSessionList, readiness.ReasonSPIDAlias, readiness.ReasonValueLost} {
		first := withApp("b1", "clinic", readiness.Finding{Reason: reason})
		first.IgnoresErrors = true
		r := build(first, withApp("b2", "Clinic")) // the route applies there too
		want := "Ready for transaction pooling in 2 of 2 buckets, with a route that keeps session pooling for 1 application. " +
			"160 programs would hold 36 connections while idle, and a limit of about 48 "
		if !strings.HasPrefix(r.Verdict, want) {
			t.Errorf("%s: %s", reason, r.Verdict)
		}
		if got := r.Steps[0].Configuration; got != "routes:\n  - {app_name: \"clinic\", pooling: session, ignores_errors: true}\n" {
			t.Errorf("%s: the first step has %q", reason, got)
		}
	}
}

func TestUnreadResultsNeedMemoryAndNoRoute(t *testing.T) {
	r := build(withApp("b1", "clinic", readiness.Finding{Reason: readiness.ReasonUnreadResults}))
	if !strings.HasPrefix(r.Verdict, "Ready for transaction pooling, once proxy.mars_memory is raised") || !strings.Contains(r.Steps[0].Text, "50028") || strings.Contains(r.Configuration, "routes") {
		t.Error(r.Text())
	}
	if text := new(build(withApp("b1", "clinic"))).Text(); strings.Contains(text, "mars_memory") {
		t.Error(text)
	}
}

func TestRouteMatchesOnlyItsApplication(t *testing.T) {
	for _, name := range []string{"*", "x\x1b[2J\n\u202e\"}, {y: z", `C:\ERP\caja ñ.exe `} {
		r := build(withApp("b1", name, readiness.Finding{Reason: readiness.ReasonSessionList}))
		var c struct {
			Routes []struct {
				AppName string `yaml:"app_name"`
			}
		}
		if err := yaml.Unmarshal([]byte(r.Configuration), &c); err != nil || len(c.Routes) != 1 || strings.ContainsAny(r.Text(), "\x1b\u202e") {
			t.Fatalf("%v:\n%q", err, r.Text())
		}
		if route := (configs.Route{AppName: c.Routes[0].AppName}); !route.Matches(configs.Login{AppName: name}) || route.Matches(configs.Login{AppName: "shop"}) {
			t.Errorf("the pattern for %q is %q", name, route.AppName)
		}
	}
}

func TestBucketIsNotReadyIfNoRouteCanHelp(t *testing.T) {
	listing := readiness.Finding{Reason: readiness.ReasonSessionList}
	for name, o := range map[string]Observation{"no name": withApp("b1", " ", listing), "every client": observation("b1", 80, 8, listing)} {
		if r := build(o); !strings.HasPrefix(r.Verdict, "Keep session pooling") || r.Configuration != "" {
			t.Errorf("%s: %s", name, r.Text())
		}
	}
}
