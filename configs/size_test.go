package configs

import (
	"fmt"
	"strings"
	"testing"
)

// manyTenants returns a configuration of 120 buckets with count tenants in the given list.
func manyTenants(list string, count int) string {
	var b strings.Builder
	b.WriteString("buckets:\n")
	for i := range 120 {
		fmt.Fprintf(&b, "  - id: b%d\n    host: h%d\n    max_connections: 50\n", i, i)
		if list == "databases" {
			b.WriteString("    databases:\n")
			for j := i; j < count; j += 120 {
				fmt.Fprintf(&b, "      - tenant_%06d\n", j)
			}
		}
	}
	head, entry := map[string]string{"routes": "routes:\n", "users": "users:\n", "auth.users": "auth:\n mode: mapped\n users:\n"}[list], map[string]string{
		"routes":     "  - {database: tenant_%06d, bucket: b%d}\n",
		"users":      "  - {user: tenant_%06d, buckets: [b%d]}\n",
		"auth.users": "  - {user: tenant_%06d, password: secret, backend_user: app, buckets: [b%d]}\n",
	}[list]
	b.WriteString(head)
	for i := 0; entry != "" && i < count; i++ {
		fmt.Fprintf(&b, entry, i, i%120)
	}
	return b.String()
}

func TestOversizedFilesNameTheLimit(t *testing.T) {
	for want, text := range map[string]string{
		"32 MiB":                  strings.Repeat("#", maxFileSize+1),
		"1000000 lines or values": "x-names: " + strings.Repeat("a,", maxValues+1),
		"100000 entries per list": "routes: [" + strings.Repeat("{},", maxEntries+1) + "]",
		"64 levels":               "x-loop: &a [*a]",
	} {
		if _, err := parse(t, text); err == nil || !strings.Contains(err.Error(), "the limit is "+want) {
			t.Errorf("%s: %.200v", want, err)
		}
	}
}

func TestLongListsAreAbridgedInOutput(t *testing.T) {
	names := make([]string, 250)
	var routes strings.Builder
	for i := range names {
		names[i] = fmt.Sprint("db", i)
		fmt.Fprintf(&routes, "  - {user: u%d, bucket: b1}\n", i)
	}
	list := strings.Join(names, ", ")
	c := mustParse(t, "buckets:\n  - {id: b1, host: h1, max_connections: 1, databases: ["+list+"]}\n  - {id: b2, host: h2, max_connections: 1, databases: ["+list+"]}\ncombine_routes: true\nroutes:\n"+routes.String())
	if got := c.Buckets[1].Databases; len(got) != 250 || got[249] != "db249" {
		t.Errorf("databases %q", got)
	}
	for name, text := range map[string]string{"dump": c.ShortDump(), "values": fmt.Sprint(c.ShortValues())} {
		if strings.Count(text, "(150 more)") != 3 || !strings.Contains(text, "db99") || strings.Contains(text, "db100") || strings.Contains(text, "u100") {
			t.Errorf("%s: %s", name, text)
		}
	}
	if !strings.Contains(c.Dump(), "db249") {
		t.Error("the full dump is abridged")
	}
	_, err := parse(t, oneBucket+"routes:\n"+strings.ReplaceAll(routes.String(), "b1", "b9"))
	if err == nil || !strings.HasSuffix(err.Error(), "and 150 more") {
		t.Errorf("problems: %v", err)
	}
}

func TestMistakeInLongListHasItsLine(t *testing.T) {
	text := "buckets:\n  - id: b1\n    host: h\n    max_connections: 1\n    databases:\n" + strings.Repeat("      - a\n", 200) + "      - ''\n"
	if _, err := parse(t, text); err == nil || !strings.Contains(err.Error(), "a.yaml:206: buckets[0].databases[200]") {
		t.Error(err)
	}
}

func BenchmarkLoadManyTenants(b *testing.B) {
	for list, count := range map[string]int{"databases": 300_000, "routes": 30_000, "users": 30_000, "auth.users": 30_000} {
		b.Run(fmt.Sprint(list, "/", count), func(b *testing.B) {
			files := []file{{name: "a.yaml", data: []byte(manyTenants(list, count))}}
			for b.Loop() {
				if _, err := load(files, nil, &problems{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
