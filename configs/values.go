package configs

import (
	"reflect"
	"slices"
)

// Value is one key with its value as text, secrets masked.
type Value struct {
	Key, Value string
	From       string // the value's source, or "default"
	Live       bool   // the key can be changed by a reload
}

// ShortValues returns every key that has a value, in declaration order. Keys in lists appear once per entry, for the
// first 100 entries of each list except buckets.
func (c *Config) ShortValues() []Value {
	return c.values(nil, reflect.ValueOf(c).Elem(), "", schema())
}

func (c *Config) values(all []Value, v reflect.Value, path string, keys []Key) []Value {
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		return c.values(all, v.Elem(), path, keys)
	case v.Kind() == reflect.Struct:
		for _, f := range fieldsOf(v) {
			all = c.values(all, f.value, joinPath(path, f.name), keys)
		}
		return all
	case v.Kind() == reflect.Slice && v.Type() != stringsType:
		shown := shownEntryCount(v, path, maxShownEntries)
		for i := range shown {
			all = c.values(all, v.Index(i), indexPath(path, i), keys)
		}
		if shown == v.Len() {
			return all
		}
		v = reflect.ValueOf(omittedCountText(v.Len() - shown))
	case v.Type() == stringsType && v.Len() > maxShownEntries:
		v = reflect.ValueOf(append(slices.Clone(v.Interface().([]string)[:maxShownEntries]), omittedCountText(v.Len()-maxShownEntries)))
	}
	k, _ := lookup(keys, path)
	from := "default"
	if o, exact := c.origins.find(path); exact {
		from = o.String()
	}
	text := formatValue(v)
	if v.Kind() == reflect.Pointer { // not set: show the default
		text = k.Default
	}
	return append(all, Value{Key: path, Value: text, From: from, Live: k.Live})
}
