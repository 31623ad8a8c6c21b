package node

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

// bucketEdits has a new value for each key of a bucket, and the words with which a reload reports it, if they are
// not the key.
var bucketEdits = map[string]struct{ value, reported string }{
	"host":                     {"db2", "server"},
	"port":                     {"1434", "server"},
	"failover_hosts":           {"[db3]", ""},
	"database":                 {"shop", "databases"},
	"databases":                {"[shop]", ""},
	"username":                 {"other", ""},
	"password":                 {"other", ""},
	"max_connections":          {"9", ""},
	"reserve_connections":      {"1", ""},
	"min_idle":                 {"2", ""},
	"max_idle_time":            {"7m", ""},
	"max_lifetime":             {"7h", ""},
	"connection_timeout":       {"7s", ""},
	"queue_timeout":            {"7s", ""},
	"max_queue_size":           {"7", ""},
	"login_rate":               {"7", ""},
	"backend_tls":              {"{mode: strict}", ""},
	"pooling":                  {"transaction", ""},
	"pins":                     {"{silence: [cursor]}", ""},
	"ignores_errors":           {"true", ""},
	"inspect_transactions":     {"true", ""},
	"idle_blocker_timeout":     {"7m", ""},
	"idle_transaction_timeout": {"7h", "client timeouts"},
	"client_idle_timeout":      {"7h", "client timeouts"},
	"query_timeout":            {"7h", "client timeouts"},
	"transaction_timeout":      {"7h", "client timeouts"},
	"session_timeout":          {"7h", "client timeouts"},
}

// loadBucket returns a configuration with one bucket, whose keys edits adds to or replaces.
func loadBucket(t *testing.T, edits map[string]string) *configs.Config {
	t.Helper()
	keys := map[string]string{"host": "db", "max_connections": "5", "username": "app", "password": "secret"}
	maps.Copy(keys, edits)
	var text strings.Builder
	text.WriteString("buckets:\n- id: b1\n")
	for key, value := range keys {
		text.WriteString("  " + key + ": " + value + "\n")
	}
	file := filepath.Join(t.TempDir(), "buckets.yaml")
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := configs.Load(configs.Sources{Files: []string{file}})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func checkBucketChange(t *testing.T, old, now *configs.Config, reported string) {
	t.Helper()
	d := configs.Compare(old, now)
	if len(d.Changed) != 1 {
		t.Fatalf("%d buckets have changed", len(d.Changed))
	}
	if ch := d.Changed[0]; reflect.DeepEqual(ch, configs.BucketChange{Old: ch.Old, New: ch.New}) {
		t.Error("configs.Compare does not classify the change")
	}
	if lines := strings.Join(describeChanges(old, now, d), "\n"); !strings.Contains(lines, "bucket b1: "+reported+" ") {
		t.Errorf("the reload does not report %s:\n%s", reported, lines)
	}
}

func TestReloadReportsEveryBucketSetting(t *testing.T) {
	old := loadBucket(t, nil)
	for _, field := range reflect.VisibleFields(reflect.TypeFor[configs.Bucket]()) {
		switch key, _, _ := strings.Cut(field.Tag.Get("mapstructure"), ","); key {
		case "", "id", "former_id": // a group of keys, another bucket, and a startup key
		case "password_file": // is read into password
		case "keytab_file": // loading would need a Kerberos realm
			now := loadBucket(t, nil)
			now.Buckets[0].KeytabFile = "sluice.keytab"
			checkBucketChange(t, old, now, key)
		default:
			t.Run(key, func(t *testing.T) {
				edit, ok := bucketEdits[key]
				if !ok {
					t.Fatal("add this key to bucketEdits")
				}
				checkBucketChange(t, old, loadBucket(t, map[string]string{key: edit.value}), cmp.Or(edit.reported, key))
			})
		}
	}
}
