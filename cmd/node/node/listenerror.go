package node

import (
	"fmt"

	"sluice.internal/sluice.git/internal/netio/neterr"
)

// listenError describes the failure to open the port that a setting names.
func listenError(purpose, setting string, err error) error {
	if neterr.IsAddressInUse(err) {
		return fmt.Errorf("listen for %s: %w; another program uses the port: stop it, or change %s", purpose, err, setting)
	}
	return fmt.Errorf("listen for %s: %w", purpose, err)
}
