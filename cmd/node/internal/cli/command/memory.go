package command

import (
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
)

// limitMemory sets Go's memory limit to 90% of the cgroup's, because a container that reaches its
// limit is killed. The rest is for memory that Go does not count. GOMEMLIMIT overrides it. It
// returns the limit, or 0 for none.
func limitMemory() int64 {
	if os.Getenv("GOMEMLIMIT") != "" {
		return 0
	}
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil { // not Linux
		return 0
	}
	limit := cgroupLimit(string(groups), func(file string) string {
		text, err := os.ReadFile(file)
		if err != nil {
			return ""
		}
		return string(text)
	})
	if limit == 0 {
		return 0
	}
	limit -= limit / 10
	debug.SetMemoryLimit(limit)
	return limit
}

// cgroupLimit returns the lowest limit of the groups in /proc/self/cgroup and their ancestors, in
// bytes, or 0 if there is none. read returns a file's content.
func cgroupLimit(groups string, read func(file string) string) int64 {
	least := int64(math.MaxInt64)
	for line := range strings.Lines(groups) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, ok := strings.Cut(rest, ":")
		root, file := "/sys/fs/cgroup", "memory.max"
		switch {
		case !ok:
			continue
		case controllers != "": // cgroup v1
			root, file = "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
			if !strings.Contains(","+controllers+",", ",memory,") {
				continue
			}
		}
		for group = path.Clean("/" + group); ; group = path.Dir(group) {
			if n, err := strconv.ParseInt(strings.TrimSpace(read(path.Join(root, group, file))), 10, 64); err == nil && n > 0 {
				least = min(least, n)
			}
			if group == "/" {
				break
			}
		}
	}
	if least > 1<<50 { // cgroup v1 represents "no limit" as a huge number
		return 0
	}
	return least
}
