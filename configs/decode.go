package configs

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/go-viper/mapstructure/v2"
)

// decode overwrites c with the values in m. It adds invalid values and unknown keys to ps, with
// the source location of each, and removes the unknown keys from m.
func decode(m map[string]any, c *Config, from origins, ps *problems) {
	keys := schema()
	removeUnknownKeys(m, "", keys, from, ps)
	dec, err := mapstructure.NewDecoder(&mapstructure.DecoderConfig{
		DecodeHook:           mapstructure.DecodeHookFuncType(fromText),
		Result:               c,
		TagName:              "mapstructure",
		IgnoreUntaggedFields: true,
	})
	if err != nil { // unreachable: the result is always a pointer
		ps.add(Problem{Want: "a decoder", Err: err})
		return
	}
	for _, e := range decodeErrors(dec.Decode(m)) {
		k, _ := lookup(keys, e.Name())
		place, _ := from.find(e.Name())
		p := problemAt(place, e.Name(), describeType(k.typ))
		p.Value = displayValue(k, place)
		p.Err = errors.Unwrap(e)
		ps.add(p)
	}
}

// removeUnknownKeys reports the unknown keys in m. The decoder's own list of unused keys omits every group that has
// another error. The keys are removed, because viper takes quadratic time to merge large groups.
func removeUnknownKeys(m map[string]any, path string, keys []Key, from origins, ps *problems) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		key := joinPath(path, name)
		known, ok := lookup(keys, key)
		if !ok || strings.Contains(name, "[") { // brackets appear in documented key paths, never in a real key
			// Omit the value, because the misspelled key may hold a password.
			place, _ := from.find(key)
			p := problemAt(place, key, "unknown key")
			if len(ps.list) < maxShownEntries { // suggestions are slow, and later problems are not shown
				p.Want = unknownKey(keys, key)
			}
			if secret := secretOnLine(place, path, keys, from); secret != "" && place.text == "" {
				p.Key, p.Want = secret, "shares its line with an unknown key; if this value contains a comma, put it in quotation marks"
			}
			ps.add(p)
			delete(m, name)
			continue
		}
		switch v := m[name].(type) {
		case map[string]any:
			if known.isGroup() && known.typ.Kind() != reflect.Slice {
				removeUnknownKeys(v, key, keys, from, ps)
			} else {
				clear(v) // the decoder reports that the key takes no group
			}
		case []any:
			for i, item := range v {
				if entry, ok := item.(map[string]any); ok && known.isGroup() {
					removeUnknownKeys(entry, indexPath(key, i), keys, from, ps)
				}
			}
		}
	}
}

// secretOnLine returns the key of a secret that the group sets on the given line, or "". An unknown
// key on such a line may be part of the secret, so errors must not show it. For example, YAML reads
// {password: abc,def} as the password "abc" and a key "def".
func secretOnLine(line origin, group string, keys []Key, from origins) string {
	prefix := normalize(group) + "."
	for _, k := range keys {
		if name, inGroup := strings.CutPrefix(k.Path, prefix); k.Secret && inGroup {
			key := joinPath(group, name)
			if o := from[key]; o.line > 0 && o.line == line.line && o.source == line.source {
				return key
			}
		}
	}
	return ""
}

// decodeErrors returns the errors of single keys inside a decoder's error.
func decodeErrors(err error) []*mapstructure.DecodeError {
	if err == nil {
		return nil
	}
	if one, ok := err.(*mapstructure.DecodeError); ok { //nolint:errorlint // walks the tree itself
		if inner := decodeErrors(one.Unwrap()); len(inner) > 0 {
			return inner
		}
		return []*mapstructure.DecodeError{one}
	}
	var all []*mapstructure.DecodeError
	switch w := err.(type) { //nolint:errorlint // walks the tree itself
	case interface{ Unwrap() []error }:
		for _, e := range w.Unwrap() {
			all = append(all, decodeErrors(e)...)
		}
	case interface{ Unwrap() error }:
		all = decodeErrors(w.Unwrap())
	}
	return all
}

// displayValue formats a value for an error message. It omits a scalar given in place of a group, which
// could be a secret.
func displayValue(k Key, from origin) string {
	if k.typ == nil || k.isGroup() {
		return ""
	}
	if k.Secret {
		return Secret(from.text).String()
	}
	return from.text
}

var errNotOfType = errors.New("not of the type of its key")

// fromText is the decoder hook that converts a scalar's text to its key's type. Other values pass
// through unchanged.
func fromText(from, to reflect.Type, data any) (any, error) {
	if to == nameListType && data != nil {
		return decodeNameList(data)
	}
	text, ok := data.(string)
	if !ok {
		if data != nil && to.Kind() == reflect.String {
			return nil, errNotOfType
		}
		return data, nil
	}
	switch to {
	case durationType:
		return parseDuration(text)
	case stringsType:
		return splitList(text), nil
	case secretType:
		return Secret(text), nil
	}
	switch to.Kind() {
	case reflect.Int:
		n, err := strconv.Atoi(text)
		if err != nil {
			return nil, errNotOfType
		}
		return n, nil
	case reflect.Bool:
		return parseBool(text)
	case reflect.String:
		if to.PkgPath() != "" { // an enumeration of this package
			return strings.ToLower(text), nil
		}
		return text, nil
	}
	return data, nil
}

func parseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "true", "yes", "on", "1":
		return true, nil
	case "false", "no", "off", "0":
		return false, nil
	}
	return false, errNotOfType
}

// splitList splits "a, b" into its parts; an empty text has none.
func splitList(text string) []string {
	var list []string
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part != "" {
			list = append(list, part)
		}
	}
	return list
}

// describeType describes the valid values of type t.
func describeType(t reflect.Type) string {
	if t == nil {
		return "a known key"
	}
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch t {
	case durationType:
		return "must be a duration such as 500ms, 30s, 1h30m or 1d, or a number of seconds"
	case stringsType, nameListType:
		return "must be a list of strings"
	}
	switch t.Kind() {
	case reflect.Int:
		return "must be a whole number"
	case reflect.Bool:
		return "must be true or false"
	case reflect.String:
		return "must be a string"
	case reflect.Slice:
		return "must be a list, each entry beginning with a dash"
	}
	return "must be a group of keys, each with a colon and a space before its value"
}

// unknownKey returns the message for an unknown key, with a suggestion if there is one.
func unknownKey(keys []Key, name string) string {
	name = normalize(name)
	if best := suggest(keys, name); best != "" {
		group, leaf := splitKey(best)
		if own, _ := splitKey(name); own == group {
			best = leaf
		}
		return fmt.Sprintf("unknown key, did you mean %s?", best)
	}
	return "unknown key"
}
