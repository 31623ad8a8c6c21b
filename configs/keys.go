package configs

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Key describes one configuration key.
type Key struct {
	// Path is the name with its groups, as in "proxy.listen_port"; the entries
	// of a list are written as in "buckets[].host".
	Path    string
	Default string // default value as text; empty if there is none
	Usage   string // one line of help; empty for the entries of lists
	Secret  bool   // the value is never printed, and the key has no flag
	Live    bool   // a reload applies a change without a restart

	typ reflect.Type
}

// InList reports whether the key belongs to the entries of a list, which have
// neither flags nor plain environment variables.
func (k Key) InList() bool { return strings.Contains(k.Path, "[]") }

var (
	durationType = reflect.TypeFor[time.Duration]()
	secretType   = reflect.TypeFor[Secret]()
	stringsType  = reflect.TypeFor[[]string]()
	nameListType = reflect.TypeFor[NameList]()
)

// Keys returns every key in declaration order. It includes the members of groups and lists, but not
// the groups and lists themselves.
func Keys() []Key { return slices.DeleteFunc(schema(), Key.isGroup) }

// schema returns every key, groups and lists of groups included.
func schema() []Key {
	return walkType(nil, reflect.ValueOf(staticDefaults()).Elem(), "", false)
}

func (k Key) isGroup() bool {
	t := k.typ
	for t.Kind() == reflect.Pointer || (t.Kind() == reflect.Slice && t != stringsType) {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct
}

// field is one key of a group with its value.
type field struct {
	reflect.StructField
	name  string
	value reflect.Value
}

// fieldsOf returns the keys of the group v, including those of embedded structs.
func fieldsOf(v reflect.Value) []field {
	var all []field
	for i := range v.NumField() {
		f := v.Type().Field(i)
		switch name := f.Tag.Get("mapstructure"); name {
		case "":
		case ",squash":
			all = append(all, fieldsOf(v.Field(i))...)
		default:
			all = append(all, field{f, name, v.Field(i)})
		}
	}
	return all
}

func walkType(keys []Key, v reflect.Value, prefix string, live bool) []Key {
	for _, f := range fieldsOf(v) {
		k := Key{
			Path:   prefix + f.name,
			Secret: f.Type == secretType,
			Live:   live || f.Tag.Get("live") == "true",
			typ:    f.Type,
		}
		k.Default = f.Tag.Get("default")
		if k.Default == "" && !k.isGroup() && !strings.Contains(prefix, "[]") {
			k.Default = formatValue(f.value)
		}
		if !k.InList() {
			k.Usage = f.Tag.Get("usage")
		}
		keys = append(keys, k)
		switch ft := f.Type; {
		case ft.Kind() == reflect.Struct:
			keys = walkType(keys, f.value, k.Path+".", k.Live)
		case ft.Kind() == reflect.Pointer && ft.Elem().Kind() == reflect.Struct:
			keys = walkType(keys, reflect.New(ft.Elem()).Elem(), k.Path+".", k.Live)
		case ft.Kind() == reflect.Slice && ft.Elem().Kind() == reflect.Struct:
			keys = walkType(keys, reflect.New(ft.Elem()).Elem(), k.Path+"[].", k.Live)
		}
	}
	return keys
}

// normalize turns "buckets[3].host" into "buckets[].host" for a look-up.
func normalize(path string) string {
	var b strings.Builder
	for rest := strings.ToLower(path); ; {
		before, after, found := strings.Cut(rest, "[")
		b.WriteString(before)
		if !found {
			return b.String()
		}
		b.WriteByte('[')
		if rest = strings.TrimLeft(after, "0123456789"); !strings.HasPrefix(rest, "]") {
			rest = after
		}
	}
}

func lookup(keys []Key, path string) (Key, bool) {
	path = normalize(path)
	list, isEntry := strings.CutSuffix(path, "[]")
	for _, k := range keys {
		switch {
		case k.Path == path:
			return k, true
		case isEntry && k.Path == list && k.typ.Kind() == reflect.Slice:
			k.typ = k.typ.Elem()
			return k, true
		}
	}
	return Key{}, false
}

func bucketKey(i int, name string) string { return fmt.Sprintf("buckets[%d].%s", i, name) }
func userKey(i int, name string) string   { return fmt.Sprintf("auth.users[%d].%s", i, name) }
func routeKey(i int, name string) string  { return fmt.Sprintf("routes[%d].%s", i, name) }

// formatValue formats a value as it would appear in a configuration file.
func formatValue(v reflect.Value) string {
	if v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return ""
		}
		v = v.Elem()
	}
	switch x := v.Interface().(type) {
	case time.Duration:
		return formatDuration(x)
	case []string:
		return strings.Join(x, ",")
	case Secret:
		return x.String()
	}
	return fmt.Sprint(v.Interface())
}

// formatDuration is time.Duration's String without its trailing zero units.
func formatDuration(d time.Duration) string {
	if d == 0 {
		return "0"
	}
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = s[:len(s)-2]
	}
	if strings.HasSuffix(s, "h0m") {
		s = s[:len(s)-2]
	}
	return s
}
