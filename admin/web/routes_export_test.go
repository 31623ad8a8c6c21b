package web

import "slices"

// Patterns returns the patterns of all routes.
func Patterns() (all []string) {
	var p Pages
	for _, r := range slices.Concat(p.healthRoutes(), p.metricsRoutes(), p.debugRoutes(), []route{root("", false)}) {
		all = append(all, r.pattern)
	}
	return all
}
