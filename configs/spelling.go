package configs

import (
	"maps"
	"slices"
	"strings"
)

// renamedKeys maps a key's old name to its current name.
var renamedKeys = map[string]string{"proxy.pinning_mode": "proxy.pooling"}

// nest converts dotted keys in m, such as "proxy.listen_port: 1433", to nested form. Viper reads
// both forms, but lets dotted keys override later files, and ignores them in lists.
func nest(m map[string]any, path string, keys []Key) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		group, leaf, dotted := strings.Cut(name, ".")
		if !dotted || strings.Contains(name, "[") {
			continue
		}
		key := joinPath(path, name)
		if _, known := lookup(keys, key); !known && renamedKeys[key] == "" {
			continue
		}
		inner, ok := m[group].(map[string]any)
		if !ok && m[group] != nil {
			continue // invalid, and reported later
		}
		if !ok {
			inner = map[string]any{}
			m[group] = inner
		}
		inner[leaf] = m[name]
		delete(m, name)
	}
	for name, value := range m {
		key := joinPath(path, name)
		switch v := value.(type) {
		case map[string]any:
			nest(v, key, keys)
		case []any:
			for i, item := range v {
				if entry, ok := item.(map[string]any); ok {
					nest(entry, indexPath(key, i), keys)
				}
			}
		}
	}
}

// renameOld replaces the old key names in doc with the current ones.
func renameOld(doc document, ps *problems) {
	proxy, _ := doc.root["proxy"].(map[string]any)
	old, there := proxy["pinning_mode"]
	if !there {
		return
	}
	delete(proxy, "pinning_mode")
	from := doc.origins["proxy.pinning_mode"]
	delete(doc.origins, "proxy.pinning_mode")
	switch now := proxy["pooling"]; {
	case old == nil:
	case now == nil:
		proxy["pooling"] = old
		doc.origins["proxy.pooling"] = from
	case now != old:
		p := problemAt(from, "proxy.pinning_mode", "conflicts with proxy.pooling, which replaces it; remove this key")
		p.Value = from.text
		ps.add(p)
	}
}

// dropUnset removes the keys of m that have no value, and their origins. Viper would otherwise let
// them override earlier layers.
func dropUnset(m map[string]any, path string, from origins) {
	for name, value := range m {
		key := joinPath(path, name)
		switch v := value.(type) {
		case nil:
			delete(m, name)
			delete(from, key)
		case map[string]any:
			dropUnset(v, key, from)
		case []any:
			for i, item := range v {
				if entry, ok := item.(map[string]any); ok {
					dropUnset(entry, indexPath(key, i), from)
				}
			}
		}
	}
}
