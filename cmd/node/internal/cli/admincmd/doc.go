// Package admincmd implements `sluice reload`, `trace` and `bundle`, which send console statements to
// a running node and format the results. It reads no configuration files, so secrets are masked by
// the node, as in its console.
package admincmd
