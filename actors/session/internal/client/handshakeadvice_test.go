package client

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestEncryptionConflictNamesTheSetting(t *testing.T) {
	if got := explainFailedHandshake(fmt.Errorf("%w: details", tds.ErrNoAgreement)); !strings.Contains(got, "tls.mode") {
		t.Error(got)
	}
}
