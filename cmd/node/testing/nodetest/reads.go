package nodetest

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

// ClientID stands for the id of a connected client in the results of Reads and ReadingStatements.
const ClientID = "{client}"

// Read is an HTTP request that changes nothing.
type Read struct {
	Method, Path, Body string
	Status             int // of a node that serves, after any redirect
}

// Reads returns requests for every HTTP route that only reads. A test of package web compares them with its routes.
func Reads() []Read {
	all := []Read{
		{http.MethodGet, "/", "", http.StatusNotFound},
		{http.MethodPost, "/debug/check", "", http.StatusOK},
		{http.MethodPost, "/debug/console?format=json&envelope", "FLEET SHOW HEALTH", http.StatusOK},
	}
	paths := []string{
		"/health", "/health/live", "/health/ready", "/metrics", "/debug", "/debug/", "/debug/metrics", "/debug/status", "/debug/tenants",
		"/debug/actors", "/debug/actors?format=html", "/debug/actors?id=" + ClientID,
		"/debug/actors?kind=session&state=1", "/debug/actors?kind=governor&state=1",
		"/debug/fleet", "/debug/fleet?search=app", "/debug/report", "/debug/report?format=text",
		"/debug/report/limit?limit=50", "/debug/report/limit?limit=50&format=text", "/debug/history?bucket=bucket-001",
		"/debug/pprof/", "/debug/pprof/symbol", "/debug/pprof/profile?seconds=1", "/debug/pprof/trace?seconds=0.01",
	}
	for _, view := range slices.Sorted(maps.Keys(status.Views())) {
		paths = append(paths, "/debug/actors?name=app1&client="+ClientID+"&show="+view)
	}
	for _, path := range paths {
		all = append(all, Read{Method: http.MethodGet, Path: path, Status: http.StatusOK})
	}
	return all
}

// ReadingStatements returns the statements of SHOW HELP that only read, for the given database, and their FLEET forms.
func ReadingStatements(database string) (local, fleet []string) {
	arguments := strings.NewReplacer(" [bucket]", "", " name", " "+database, " id", " "+ClientID, " [STOP] [WHERE filter]", "")
	for _, row := range status.Rows(console.Help(context.Background(), nil, status.Query{})) {
		usage := status.Text(row["command"])
		reads := status.Text(row["role"]) == configs.RoleStats || strings.HasPrefix(usage, "TRACE ")
		if !reads || strings.HasPrefix(usage, "SHOW ...") {
			continue
		}
		statement := arguments.Replace(usage)
		local = append(local, statement)
		if statement != "SHOW NODES" && statement != "SHOW HELP" { // they refuse the prefix
			fleet = append(fleet, "FLEET "+statement)
		}
	}
	return local, fleet
}
