package command

import (
	"os"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/configs"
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

// adminTokenSetting precedes the path of the token's file in buckets.yaml. It is not in proxy.yaml, because a package
// has already installed that file.
const adminTokenSetting = "# The status page and admin commands require this token. All nodes of a fleet need the same one.\nadmin:\n  token_file: "
