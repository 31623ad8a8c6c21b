package main

import (
	"path"
	"slices"
	"strings"
)

// check is a part of CI that may be skipped.
type check string

const (
	olderReleases check = "older-releases" // the tests and API checks of all releases but the latest
	lintPorts     check = "lint-ports"
)

const formats = "docs/reference/formats.md"

// unrelated lists the files and folders that neither check covers.
var unrelated = []string{
	".github", "cmd/loadgen", "cmd/node/internal/cli/command/VERSION", "docker", "docs", "scripts/apidiff/added.txt",
	"scripts/bench", "scripts/chaos", "scripts/dist", "scripts/drivers", "scripts/failover", "scripts/kerberos",
	"scripts/leak", "scripts/lint", "scripts/mission", "scripts/overload", "scripts/scenarios", "scripts/sqlserver",
	"scripts/tenants", "scripts/upgrades", "scripts/windows",
}

// releaseTests lists the folders whose tests the older releases need.
var releaseTests = []string{"cmd/node/internal/cli/command", "scripts/apidiff", "scripts/rig"}

// covers reports whether a change to a file could change the check's result. That is assumed for
// every file that is not known to be unrelated.
func (c check) covers(file string) bool {
	switch {
	case file == formats:
		return true
	case within(file, unrelated), path.Ext(file) == ".md":
		return false
	case strings.HasSuffix(file, "_test.go"):
		return c == olderReleases && within(file, releaseTests)
	}
	return true
}

func within(file string, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool { return file == root || strings.HasPrefix(file, root+"/") })
}
