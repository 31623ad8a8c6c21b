package memlimit

import "testing"

func TestCgroupLimit(t *testing.T) {
	const mi = 1 << 20
	for _, tt := range []struct {
		name, groups string
		files        map[string]string
		want         int64
	}{
		{"a container", "0::/\n", map[string]string{"/sys/fs/cgroup/memory.max": "536870912\n"}, 512 * mi},
		{"none", "0::/\n", map[string]string{"/sys/fs/cgroup/memory.max": "max\n"}, 0},
		{"no files", "0::/../../x\n", nil, 0},
		{"a slice above", "0::/system.slice/sluice.service\n", map[string]string{
			"/sys/fs/cgroup/system.slice/sluice.service/memory.max": "max\n", "/sys/fs/cgroup/system.slice/memory.max": "104857600\n",
		}, 100 * mi},
		{"version 1", "12:cpu,cpuacct:/a\n5:memory:/a\n0::/a\n", map[string]string{
			"/sys/fs/cgroup/memory/a/memory.limit_in_bytes": "209715200\n", "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, 200 * mi},
		{"version 1 without", "5:memory:/\n", map[string]string{"/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n"}, 0},
	} {
		if got := findCgroup(tt.groups, func(file string) string { return tt.files[file] }).limit; got != tt.want {
			t.Errorf("%s: %d, not %d", tt.name, got, tt.want)
		}
	}
}
