// Package lint checks the repository's comments, links, tests and published results for problems
// that golangci-lint does not detect. The checks are Go tests, and `make lint` runs them.
package lint
