package tests_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// A route with a bucket would keep its application on the old server when its database moves.
func TestRunbookRoutesSurviveAMove(t *testing.T) {
	page, err := os.ReadFile("../docs/runbook.md")
	routes := regexp.MustCompile(`routes: \[.*?\]`).FindAllString(string(page), -1)
	if len(routes) == 0 || strings.Contains(strings.Join(routes, ""), "bucket") {
		t.Errorf("%q, %v", routes, err)
	}
}
