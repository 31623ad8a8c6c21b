package command

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
)

// adminTokenFile is the file that init creates in the configuration directory.
const adminTokenFile = "admin.token"

// setsAdminToken reports whether an existing proxy.yaml, or the service's environment file beside it, provides the token.
// Other nodes and scripts may use that token, so buckets.yaml must not override it.
func setsAdminToken(proxy string) bool {
	if setsAnyKey(proxy, "admin.token", "admin.token_file") {
		return true
	}
	// This shell's variable does not count, because the service does not get it. Errors are reported by sluice check.
	access, _ := configs.LoadAccess(configs.Sources{EnvFile: adminclient.EnvFile([]string{proxy})})
	return access.Token != "" && os.Getenv(adminclient.TokenVariable) == ""
}

// adminTokenSetting returns the lines of buckets.yaml that refer to the token's file. They are not
// in proxy.yaml, because a package has already installed that file.
func adminTokenSetting(path string) (string, error) {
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
