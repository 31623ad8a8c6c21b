package command

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/cmd/node/internal/platform/fileaccess"
)

// adminTokenFile is the file that init --admin-token creates in the configuration directory.
const adminTokenFile = "admin.token"

// adminTokenSetting returns the lines of buckets.yaml that refer to the token's file. They are not
// in proxy.yaml, because a package has already installed that file.
func adminTokenSetting(path, proxy string) (string, error) {
	var existing struct{ Admin map[string]any }
	// Other problems of the file are reported when the whole configuration is loaded.
	if text, err := os.ReadFile(proxy); err == nil && yaml.Unmarshal(text, &existing) == nil {
		for _, key := range []string{"token", "token_file"} {
			if value := existing.Admin[key]; value != nil && value != "" {
				return "", fmt.Errorf("%s already sets admin.%s, so nothing was written; omit --admin-token", proxy, key)
			}
		}
	}
	value, err := yamlValue(path)
	return "# The status page and admin commands require this token. All nodes of a fleet need the same one.\n" +
		"admin:\n  token_file: " + value + "\n\n", err
}

// writeAdminToken generates a token. It keeps an existing one, which may be shared by a fleet.
func writeAdminToken(path string, readers fileaccess.Readers, out io.Writer) error {
	err := writeNew(path, rand.Text()+"\n", readers)
	if errors.Is(err, fs.ErrExist) {
		fmt.Fprintln(out, "Kept the existing", path)
		return nil
	}
	if err == nil {
		fmt.Fprintf(out, "Created %s; enter its content as the password of the status page\n", path)
	}
	return err
}
