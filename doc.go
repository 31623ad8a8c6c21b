// Package sluice is the root of the module. It contains only the test that
// checks which packages may import each other. The programs are in cmd, and
// README.md has the overview.
package sluice
