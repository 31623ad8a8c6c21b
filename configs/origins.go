package configs

import (
	"maps"
	"strconv"
	"strings"
)

// origin is where the value of a key was given.
type origin struct {
	source string // file name, environment variable or flag
	line   int    // 0 when the source has no lines
	text   string // the value as given; empty for groups and lists
}

func (o origin) String() string {
	if o.line == 0 {
		return o.source
	}
	return o.source + ":" + strconv.Itoa(o.line)
}

// origins maps a key in lower case, as in "buckets[3].host", to its origin.
type origins map[string]origin

func (o origins) has(key string) bool {
	_, ok := o[strings.ToLower(key)]
	return ok
}

// find returns the origin of key, or else that of the nearest enclosing group. exact is true in the
// first case.
func (o origins) find(key string) (from origin, exact bool) {
	key = strings.ToLower(key)
	for exact = true; key != ""; exact = false {
		if from, ok := o[key]; ok {
			return from, exact
		}
		key = parentKey(key)
	}
	return origin{}, false
}

// parentKey returns the group or list that key is in, or "".
func parentKey(key string) string {
	return key[:max(0, strings.LastIndexAny(key, ".["))]
}

// overlay adds the origins of a later layer. A list replaces the earlier list whole, so the origins
// of the old entries are deleted.
func (o origins) overlay(later origins) {
	for key := range o {
		list, _, inList := strings.Cut(key, "[")
		if _, replaced := later[list]; inList && replaced {
			delete(o, key)
		}
	}
	maps.Copy(o, later)
}

// withoutTexts returns the origins without their values. A Config keeps only these, because the
// values include plaintext secrets.
func (o origins) withoutTexts() origins {
	places := make(origins, len(o))
	for key, from := range o {
		from.text = ""
		places[key] = from
	}
	return places
}
