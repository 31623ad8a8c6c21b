// Package cmd holds the programs: node is the sluice binary, and loadgen is the load generator. In node, cli is the
// command line, node assembles the lower layers, upgrade coordinates an upgrade, and testing has the tests of whole
// nodes.
//
// It may import every other folder.
package cmd
