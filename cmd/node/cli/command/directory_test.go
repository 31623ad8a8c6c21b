package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestCommandsReadTheDirectory(t *testing.T) {
	dir, past := t.TempDir(), time.Now().Add(-time.Hour)
	config, file := filepath.Join(dir, "buckets.yaml"), filepath.Join(dir, "tenants.csv")
	for _, tt := range []struct{ command, csv, want string }{
		{"check", "a,b1\nb,b1\n", "tenants.csv: 2 names"},
		{"check", "a,b1\nb,NULL\n", "names without a bucket, whose logins are refused: 1"},
		{"check", "a,b1\nb,b2\n", "line 2: unknown bucket"},
		{"check", "Bucket,Note,DB\nb1,x,Acme\n", `names from column 3 ("DB"), buckets from column 1 ("Bucket")`},
		{"check", "b,b1\na,\n", "sample: \"a\" in no bucket, \"b\" in b1\ndirectory: names per bucket: b1 1\n"},
		{"check", "[a],b1\n", `tenants.csv: names such as "[a]"`},
		{"takeover", "", "tenants.csv: no entries"},
		{"check", "a,b1\n\xb3\xf3d\x9f,b1\n", "tenants.csv: line 2 has an invalid character, or another encoding: save the file as UTF-8"},
		{"takeover", "a,b1\n\xb3\xf3d\x9f,b1\n", "tenants.csv: line 2 has an invalid character, or another encoding: save the file as UTF-8"},
	} {
		buckets := []byte("buckets: [{id: b1, host: 127.0.0.1, max_connections: 1}]\n")
		if err := errors.Join(os.WriteFile(config, buckets, 0o600), os.WriteFile(file, []byte(tt.csv), 0o600), os.Chtimes(file, past, past)); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		err := run(t.Context(), []string{tt.command, "--config", config, "--directory.file", file, "--limits.state_dir", dir}, &out, io.Discard)
		if got := fmt.Sprint(out.String(), err); !strings.Contains(got, tt.want) {
			t.Errorf("%s of %q: %s", tt.command, tt.csv, got)
		}
	}
}
