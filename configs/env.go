package configs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/viper"
)

// envPrefix is the prefix of every environment variable that sets a
// configuration key.
const envPrefix = "SLUICE_"

// envName returns the variable of a key: SLUICE_PROXY_LISTEN_PORT for
// proxy.listen_port.
func envName(path string) string {
	return envPrefix + envWord(path)
}

var notEnvLetters = regexp.MustCompile(`[^A-Z0-9]`)

func envWord(s string) string {
	return notEnvLetters.ReplaceAllString(strings.ToUpper(s), "_")
}

// envFileSuffix is the suffix of variables whose value is the path of a file
// that contains the setting.
const envFileSuffix = "_FILE"

// envValue returns the value of the variable name, or the content of the file in name_FILE. source
// is "" if neither is set.
func envValue(env environment, name string, names map[string]bool, key string, ps *problems) (text, source string) {
	text, source = env.get(name)
	file := name + envFileSuffix
	path, fileSource := env.get(file)
	if path == "" || names[file] { // name_FILE may be a key itself, as it is for secrets
		return text, source
	}
	names[file] = true
	p := Problem{Source: fileSource, Key: key, Value: path}
	if text != "" {
		p.Want = "cannot be used together with " + name + "; remove one of them"
		ps.add(p)
		return text, source
	}
	text, err := readValueFile(path, mayBeBinary(key))
	if err != nil {
		p.Want, p.Err = describeFileError("must be a file that contains only the value", err), err
		ps.add(p)
		return "", ""
	}
	return text, fileSource
}

// bindEnv makes v read the environment variable of each key that is not in a list. It returns the
// names of all those variables, and the origin of each key whose variable is set.
func bindEnv(v *viper.Viper, env environment, ps *problems) (names map[string]bool, given origins, err error) {
	names, given = map[string]bool{}, origins{}
	for _, k := range Keys() {
		if !k.InList() {
			names[envName(k.Path)] = true
		}
	}
	fromFiles := map[string]any{}
	for _, k := range Keys() {
		if k.InList() {
			continue
		}
		bound := []string{envName(k.Path)}
		for old, now := range renamedKeys {
			if now == k.Path {
				bound = append(bound, envName(old))
			}
		}
		if err := v.BindEnv(append([]string{k.Path}, bound...)...); err != nil {
			return nil, nil, fmt.Errorf("binding %s: %w", bound[0], err)
		}
		for _, name := range slices.Backward(bound) { // backward, so that the first name takes precedence
			names[name] = true
			text, source := envValue(env, name, names, k.Path, ps)
			if source == "" {
				continue
			}
			given[k.Path] = origin{source: source, text: text}
			if source != name { // viper reads only the process's variables
				setPath(fromFiles, strings.Split(k.Path, "."), text)
			}
		}
	}
	if err := v.MergeConfigMap(fromFiles); err != nil {
		return nil, nil, fmt.Errorf("files named in the environment: %w", err)
	}
	return names, given, nil
}

// listEnv applies the variables for list entries to the lists in m, because viper cannot address
// list entries. Examples are SLUICE_BUCKETS_<ID>_PASSWORD, SLUICE_AUTH_USERS_<USER>_PASSWORD and
// SLUICE_ADMIN_USERS_<USER>_PASSWORD. It records the variables in the names map, and their
// origins in the "given" map.
func listEnv(m map[string]any, env environment, names map[string]bool, given origins, ps *problems) {
	auth, _ := m["auth"].(map[string]any)
	admin, _ := m["admin"].(map[string]any)
	lists := []struct {
		entries any
		path    string // key path of the list
		named   string // key that names an entry
	}{
		{m["buckets"], "buckets", "id"},
		{auth["users"], "auth.users", "user"},
		{admin["users"], "admin.users", "user"},
	}
	keys := Keys()
	for _, l := range lists {
		entries, _ := l.entries.([]any)
		prefix := envName(l.path) + "_"
		if !slices.ContainsFunc(env.names(), func(name string) bool { return strings.HasPrefix(name, prefix) }) {
			continue
		}
		for i, e := range entries {
			entry, ok := e.(map[string]any)
			id, _ := entry[l.named].(string)
			if !ok || id == "" {
				continue
			}
			for _, k := range keys {
				name, found := strings.CutPrefix(k.Path, l.path+"[].")
				if !found || name == l.named {
					continue
				}
				variable := prefix + envWord(id) + "_" + envWord(name)
				key := fmt.Sprintf("%s[%d].%s", l.path, i, name)
				var text, source string
				if k.Secret { // a secret's file has its own key
					text, source = env.get(variable)
				} else {
					text, source = envValue(env, variable, names, key, ps)
				}
				if text == "" {
					continue
				}
				if names[variable] {
					ps.add(Problem{Source: variable, Key: key, Want: "matches two entries of the list; rename one, or set the key in a file"})
				}
				names[variable] = true
				given[key] = origin{source: source, text: text}
				setPath(entry, strings.Split(name, "."), text)
			}
		}
	}
}

func setPath(m map[string]any, path []string, text string) {
	for _, name := range path[:len(path)-1] {
		inner, ok := m[name].(map[string]any)
		if !ok {
			inner = map[string]any{}
			m[name] = inner
		}
		m = inner
	}
	m[path[len(path)-1]] = text
}

// serviceLink matches the variables that Kubernetes sets for a service whose name begins with "sluice".
var serviceLink = regexp.MustCompile(`_SERVICE_(HOST|PORT)(_[A-Z0-9_]+)?$|_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$`)

// unknownEnv warns about unknown variables with Sluice's prefix. They are not errors, because other
// programs on the machine may use them.
func unknownEnv(env environment, names map[string]bool) []string {
	keys := Keys()
	var warnings []string
	for _, name := range env.names() {
		value, _ := env.get(name)
		if !strings.HasPrefix(name, envPrefix) || names[name] || serviceLink.MatchString(name) ||
			(strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://")) {
			continue
		}
		text := "environment variable " + name + " is ignored: it matches no key"
		best, cost := "", 4
		for _, k := range keys {
			if d := distance(name, envName(k.Path)); !k.InList() && d < cost {
				best, cost = envName(k.Path), d
			}
		}
		if best != "" {
			text += "; did you mean " + best + "?"
		}
		warnings = append(warnings, text)
	}
	slices.Sort(warnings)
	return warnings
}
