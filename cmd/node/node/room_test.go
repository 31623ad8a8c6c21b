package node

import (
	"strings"
	"testing"
)

func TestClientLimitMentionsTheReload(t *testing.T) {
	admission := clientAdmission{maxClients: 1}
	if why, _ := admission.checkCapacity(1, 0); why == nil || !strings.Contains(why.Error(), "reload") {
		t.Error(why)
	}
}
