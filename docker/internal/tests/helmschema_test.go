package tests

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

// configRules returns the constraints that the chart's schema puts on keys beyond their types. A
// rule may accept more than Sluice does, but never less.
func configRules() map[string]object {
	// Sluice ignores the case of these words, which a JSON schema's enum cannot do.
	words := func(list string) object { return object{"type": "string", "pattern": "(?i)^(" + list + ")$"} }
	between := func(low, high int) object { return object{"type": "integer", "minimum": low, "maximum": high} }
	const (
		pooling  = "session|transaction|observe"
		backend  = "off|login|required|verify-full|strict"
		versions = `1\.0|1\.1|1\.2|1\.3`
		inherit  = "|" // also allows the empty string
		hostPort = `(\[.*\]|[^:]*):[-+]?[0-9]+`
		exact    = 1<<53 - 1 // largest exact integer, as in helm/schema.yaml
	)
	return map[string]object{
		"proxy.pooling":                     words(pooling),
		"buckets[].pooling":                 words(pooling + inherit),
		"routes[].pooling":                  words(pooling + inherit),
		"tls.mode":                          words("off|optional|on|required"),
		"tls.min_version":                   words(versions),
		"backend_tls.mode":                  words(backend + inherit),
		"backend_tls.min_version":           words(versions),
		"buckets[].backend_tls.mode":        words(backend + inherit),
		"buckets[].backend_tls.min_version": words(versions + inherit),
		"auth.mode":                         words("passthrough|mapped"),
		"errors.style":                      words("sluice|drivers"),
		"fairness.tenant":                   words("off|user|database|application|address|server_name"),
		"gossip.preset":                     words("lan|wan|local"),
		"log.format":                        words("text|json"),
		"log.level":                         words("debug|info|warn|warning|error"),
		"pool.ask_transactions":             words("auto|always|never"),
		"pool.procedures":                   words("read|trust|pin"),

		"redis.addr":     {"type": "string", "pattern": "^(" + hostPort + ")?$"},
		"redis.addrs":    {"type": []string{"array", "string"}, "items": object{"type": "string", "pattern": "^" + hostPort + "$"}},
		"buckets[].host": {"type": "string", "pattern": `^([^\s,/:]+|.*:.*:.*)$`},

		"buckets[].max_connections": between(1, 32767),
		"buckets[].port":            between(0, 65535),
		"pool.max_parallel_logins":  between(1, exact),
		"proxy.packet_size_limit":   between(512, 32767),
		"redis.pool_size":           between(1, exact),

		// Sluice ignores these keys, at least in some configurations.
		"fallback.local_limit_divisor":  between(-exact, exact),
		"directory.max_removed_percent": between(-exact, exact),
	}
}

// problemWith returns Sluice's error text for a key with the given value, or "" if the
// value is valid.
func problemWith(t *testing.T, file, key string, value any) string {
	t.Helper()
	config := object{
		"buckets": []any{object{"id": "a", "host": `localhost\a`, "max_connections": 1}},
		"routes":  []any{object{"bucket": "a"}},
	}
	group, path := config, strings.Split(key, ".")
	for _, part := range path[:len(path)-1] {
		name, isList := strings.CutSuffix(part, "[]")
		if group[name] == nil {
			if group[name] = (object{}); isList {
				group[name] = []any{object{}}
			}
		}
		if isList {
			group = group[name].([]any)[0].(object)
		} else {
			group = group[name].(object)
		}
	}
	group[path[len(path)-1]] = value
	write(t, file, toJSON(t, config))
	var invalid *configs.Error
	if _, err := configs.Load(configs.Sources{Files: []string{file}}); errors.As(err, &invalid) {
		for _, p := range invalid.Problems {
			if strings.ReplaceAll(p.Key, "[0]", "[]") == key {
				return p.Want
			}
		}
	}
	return ""
}

// ruleOf returns the part of the chart's schema that applies to a configuration key.
func ruleOf(schema object, key string) object {
	rule := schema
	for part := range strings.SplitSeq("config."+key, ".") {
		name, isList := strings.CutSuffix(part, "[]")
		if rule = rule["properties"].(object)[name].(object); isList {
			rule = rule["items"].(object)
		}
	}
	if ref, ok := rule["$ref"].(string); ok {
		return schema["definitions"].(object)[strings.TrimPrefix(ref, "#/definitions/")].(object)
	}
	return rule
}

// For each enumerated key, the schema allows exactly the values that Sluice accepts.
func TestSchemaHasSluicesWords(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "proxy.yaml")
	schema := decodeAll[object](t, string(read(t, chart+"/values.schema.json")))[0]
	choice := regexp.MustCompile(`^must be ((?:\S+, )*\S+ or \S+)$`)
	for _, k := range configs.Keys() {
		rule := ruleOf(schema, k.Path)
		if rule["type"] != "string" || strings.HasSuffix(k.Path, "_file") {
			continue
		}
		pattern, _ := rule["pattern"].(string)
		list, hasWords := strings.CutPrefix(pattern, "(?i)^(")
		m := choice.FindStringSubmatch(problemWith(t, file, k.Path, "?"))
		if hasWords != (m != nil) {
			t.Errorf("%s has the pattern %q, and Sluice offers %q", k.Path, pattern, m)
		}
		if !hasWords || m == nil {
			continue
		}
		values := slices.Concat(regexp.MustCompile(`, | or `).Split(m[1], -1),
			strings.Split(strings.NewReplacer(`\`, "", ")$", "").Replace(list), "|"), []string{"", strings.ToUpper(m[1][strings.LastIndex(m[1], " ")+1:])})
		slices.Sort(values)
		for _, value := range slices.Compact(values) {
			want := problemWith(t, file, k.Path, value)
			// TLS 1.3 is rejected only in combination with another key.
			accepted := want == "" || strings.Contains(want, "unless")
			if got := regexp.MustCompile(pattern).MatchString(value); got != accepted {
				t.Errorf("%s = %q: accepted by the schema: %t; Sluice: %q", k.Path, value, got, want)
			}
		}
	}
}

// Sluice rejects the numbers just outside each range of the schema.
func TestSchemaAllowsSluicesNumbers(t *testing.T) {
	t.Parallel()
	file, checked := filepath.Join(t.TempDir(), "proxy.yaml"), 0
	schema := decodeAll[object](t, string(read(t, chart+"/values.schema.json")))[0]
	for _, k := range configs.Keys() {
		rule := ruleOf(schema, k.Path)
		for bound, step := range map[string]int{"minimum": -1, "maximum": 1} {
			// Larger bounds are limits of Helm, not of Sluice.
			if n, ok := rule[bound].(int); ok && n > -1<<30 && n < 1<<30 {
				if checked++; problemWith(t, file, k.Path, n+step) == "" {
					t.Errorf("Sluice accepts %s = %d, which the schema rejects", k.Path, n+step)
				}
			}
		}
	}
	if checked < 30 {
		t.Errorf("checked only %d bounds", checked)
	}
}

func TestSchemaAgreesOnAddresses(t *testing.T) {
	t.Parallel()
	file, rules := filepath.Join(t.TempDir(), "proxy.yaml"), configRules()
	for key, values := range map[string][]string{
		"redis.addr":     {"", "Redis_1.example.:6379", ":6379", "10.0.0.1:0", "[fe80::1%eth0]:6379", "redis", "redis://redis:6379", "redis:6379/0", "a:1,b:1"},
		"buckets[].host": {"SQL_1.example.", `sql1\A$1`, "10.0.0.1", "::1", `fe80::1%eth0\a`, "", "sql1,1433", "sql1:1433", "tcp:sql1", "sql1/a", "sql1 "},
	} {
		for _, value := range values {
			want := problemWith(t, file, key, value)
			if got := regexp.MustCompile(rules[key]["pattern"].(string)).MatchString(value); got != (want == "") {
				t.Errorf("%s = %q: accepted by the schema: %t; Sluice: %q", key, value, got, want)
			}
		}
	}
}

// The preflight check in the manual accepts valid values, and finds a mistake that the
// schema cannot.
func TestProgramChecksChartValues(t *testing.T) {
	t.Parallel()
	script := regexp.MustCompile("(?s)```\n(dir=.*?)```").FindStringSubmatch(string(read(t, manual)))
	if script == nil {
		t.Fatal("the manual has no preflight")
	}
	requireProgram(t, "openssl")
	source, err := filepath.Abs(".")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, target := range map[string]string{"docker": source, "sluice": sluice(t), "helm": requireProgram(t, "helm")} {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	env := []string{"HOME=" + dir, "TMPDIR=" + dir, "PATH=" + dir + ":" + os.Getenv("PATH")}
	for extra, want := range map[string]string{"": "status 0", "  default_bucket: other\n": "must be the id of a bucket"} {
		write(t, filepath.Join(dir, "my-values.yaml"), example(t, manual, "image:")+extra)
		out := mustRun(t, env, requireProgram(t, "sh"), "-c", fmt.Sprintf("cd \"$HOME\"; exec 2>&1\n%secho status $?", script[1]))
		if !strings.Contains(out, want) {
			t.Errorf("want %q, got:\n%s", want, out)
		}
	}
}
