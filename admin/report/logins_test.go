package report

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/observation/readiness"
)

// loginPerTenant has 2,500 logins that take turns, 400 times per second. A login takes 150 ms.
func loginPerTenant() Observation {
	o := observation("b1", 2500, 8)
	o.MaxConnections = 3000
	o.Pools = readiness.Pools{Logins: 2500, Databases: 2500}
	o.Reuse = readiness.Reuse{ByDatabase: readiness.Distances{131: 5000}, ByLogin: readiness.Distances{131: 5000}, PeakRate: 400}
	o.LoginTime = readiness.LoginTime{Count: 100, Seconds: 15}
	return o
}

func TestServerLogins(t *testing.T) {
	oneLogin := loginPerTenant()
	oneLogin.Pools.Logins = 1
	oneLogin.Reuse.ByLogin = readiness.Distances{5000}
	untimed := loginPerTenant()
	untimed.LoginTime = readiness.LoginTime{}
	measured := measurement("b1")
	measured.Measured.Keys = 100
	measured.Measured.SharedKeys = 100
	measured.Measured.Logins = 4000
	measured.Measured.LoginRate = 20
	measured.LoginTime = oneLogin.LoginTime
	for _, tc := range []struct {
		name  string
		nodes []Observation
		limit int
		rate  float64
		note  string
	}{
		{"one node", []Observation{loginPerTenant()}, 71, 400, "Each takes 150 ms, so logins occupy 60.0 connections"},
		{"two nodes", []Observation{loginPerTenant(), loginPerTenant()}, 141, 800, "(at least 5000)"},
		{"shared databases", []Observation{oneLogin}, 11, 0, ""},
		{"not timed", []Observation{untimed}, 11, 400, "No login was timed"},
		{"measured", []Observation{measured}, 100, 20, "logins occupy 3.0 connections"},
	} {
		var parts []Part
		for _, o := range tc.nodes {
			parts = append(parts, Part{Version: PartVersion, Buckets: []Observation{o}})
		}
		b := Build(parts, now).Buckets[0]
		notes := strings.Join(b.Notes, " ")
		if b.RecommendedConnections != tc.limit || b.ServerLogins.PerSecond != tc.rate || !strings.Contains(notes, tc.note) || tc.note == "" && notes != "" {
			t.Errorf("%s: limit %d, %+v: %s", tc.name, b.RecommendedConnections, b.ServerLogins, notes)
		}
	}
}
