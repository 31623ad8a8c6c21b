// Package memlimit owns the settings of the garbage collector. It keeps a process below its cgroup's memory limit, at
// which the kernel would kill it. That limit also covers sockets and the node's other processes. Below the limit, the
// package lets a small heap grow more between collections, and releases memory after a busy period.
package memlimit

import (
	"os"
	"path"
	"strconv"
	"strings"
)

// maxFiniteLimit is below the number by which cgroup v1 represents "no limit".
const maxFiniteLimit = 1 << 50

// cgroup is a group with a memory limit.
type cgroup struct {
	limit int64 // bytes; 0 if there is no such group
	dir   string
	v1    bool
	read  func(file string) string // returns "" after an error
}

func readFile(file string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	return string(text)
}

// parseIntOrZero returns 0 unless text is a number.
func parseIntOrZero(text string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// findCgroup returns the group with the lowest limit, among those in the text of /proc/self/cgroup and
// their ancestors.
func findCgroup(groups string, read func(file string) string) (least cgroup) {
	for line := range strings.Lines(groups) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, ok := strings.Cut(rest, ":")
		v1 := controllers != ""
		if !ok || v1 && !strings.Contains(","+controllers+",", ",memory,") {
			continue
		}
		root, file := "/sys/fs/cgroup", "memory.max"
		if v1 {
			root = "/sys/fs/cgroup/memory"
			file = "memory.limit_in_bytes"
		}
		for group = path.Clean("/" + group); ; group = path.Dir(group) {
			dir := path.Join(root, group)
			if n := parseIntOrZero(read(path.Join(dir, file))); n > 0 && n <= maxFiniteLimit && (least.limit == 0 || n <= least.limit) {
				least = cgroup{limit: n, dir: dir, v1: v1, read: read}
			}
			if group == "/" {
				break
			}
		}
	}
	return least
}

// usage is the memory of a cgroup that the kernel cannot reclaim, in bytes.
type usage struct {
	processes int64 // of all processes in the group, including files in tmpfs
	kernel    int64 // mostly sockets and their buffers
}

// usage returns false if the group's files cannot be read.
func (g cgroup) usage() (u usage, ok bool) {
	text := "\n" + g.read(path.Join(g.dir, "memory.stat"))
	stat := func(name string) int64 {
		_, rest, _ := strings.Cut(text, "\n"+name+" ")
		value, _, _ := strings.Cut(rest, "\n")
		return parseIntOrZero(value)
	}
	if g.v1 { // omit kernel memory: v1 limits socket buffers separately, and the rest includes caches
		u.processes = stat("total_rss") + stat("total_shmem")
	} else {
		u.processes = stat("anon") + stat("shmem")
		u.kernel = stat("sock") + stat("slab_unreclaimable") + stat("kernel_stack") + stat("pagetables")
	}
	return u, u.processes > 0
}
