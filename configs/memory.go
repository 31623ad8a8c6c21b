package configs

import "math"

// defaultMemoryBudget is the size in MiB of the code cache and of the MARS buffers without a memory limit.
const defaultMemoryBudget = 256

// MemoryBudgets returns pool.code_cache_memory and proxy.mars_memory in bytes. Each defaults to a quarter of
// the Go runtime's memory limit, which is math.MaxInt64 if there is none.
func (c *Config) MemoryBudgets(limit int64) (codeCache, mars int) {
	budget := func(key string, mib int, zeroIsDefault bool) int {
		switch isDefault := mib == 0 && zeroIsDefault || mib == defaultMemoryBudget && !c.origins.has(key); {
		case !isDefault:
			return mib << 20
		case limit == math.MaxInt64:
			return defaultMemoryBudget << 20
		default:
			return int(min(max(limit/4, 1<<20), math.MaxInt))
		}
	}
	return budget("pool.code_cache_memory", c.Pool.CodeCacheMemory, true), budget("proxy.mars_memory", c.Proxy.MARSMemory, false)
}
