package txpool

import (
	"testing"
	"unsafe"
)

// Every idle client has a backendLogin, so it must stay within its allocation size class.
func TestBackendLoginFitsItsMemory(t *testing.T) {
	if size := unsafe.Sizeof(backendLogin{}); size > 384 {
		t.Errorf("backendLogin has %d bytes", size)
	}
}
