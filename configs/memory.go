package configs

import "math"

// defaultMemoryBudget is the size in MiB of the code cache, of the MARS buffers and of the saved tables if the
// process has no memory limit.
const defaultMemoryBudget = 256

// MemoryBudgets returns pool.code_cache_memory and proxy.mars_memory in bytes. The argument is the
// Go runtime's memory limit, or math.MaxInt64 if there is none.
//
// Each key defaults to a quarter of the limit, or to 256 MiB without a limit. Clients fail when
// MARS memory runs out, so the MARS default also has a minimum: 256 MiB or two thirds of the limit,
// whichever is smaller.
func (c *Config) MemoryBudgets(limit int64) (codeCache, mars int) {
	budget := func(key string, mib int, zeroIsDefault bool, least int64) int {
		switch isDefault := mib == 0 && zeroIsDefault || mib == defaultMemoryBudget && !c.origins.has(key); {
		case !isDefault:
			return mib << 20
		case limit == math.MaxInt64:
			return defaultMemoryBudget << 20
		default:
			return int(min(max(limit/4, least, 1<<20), math.MaxInt))
		}
	}
	return budget("pool.code_cache_memory", c.Pool.CodeCacheMemory, true, 0),
		budget("proxy.mars_memory", c.Proxy.MARSMemory, false, min(defaultMemoryBudget<<20, limit/3*2))
}

// SavedTableBudget returns pool.saved_table_memory in bytes. The argument is as for MemoryBudgets.
//
// The default is half of what those two budgets leave of the limit, which is usually a quarter of it.
func (c *Config) SavedTableBudget(limit int64) int64 {
	mib := int64(c.Pool.SavedTableMemory)
	switch isDefault := mib == 0 || mib == defaultMemoryBudget && !c.origins.has("pool.saved_table_memory"); {
	case !isDefault:
		return mib << 20
	case limit == math.MaxInt64:
		return defaultMemoryBudget << 20
	}
	codeCache, mars := c.MemoryBudgets(limit)
	return max((limit-int64(codeCache)-int64(mars))/2, limit/32, 1<<20)
}
