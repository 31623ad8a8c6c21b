// Package admincmd implements `sluice status`, `console`, `reload`, `trace` and `bundle`, which send
// console statements to a running node and format the results. The nodes may run other versions.
// It reads no configuration files, so secrets are masked by the node, as in its console.
package admincmd
