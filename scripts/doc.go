// Package scripts holds the benchmarks, the tests with real drivers and processes, and the tools that build a
// release. README.md is the index.
//
// It may import every folder except cmd and docker.
package scripts
