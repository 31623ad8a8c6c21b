package tests

import (
	"fmt"
	"os"
	"testing"
)

// TestMain runs the tests in the docker directory, because the deployment files refer to each other
// by paths that are relative to it.
func TestMain(m *testing.M) {
	err := os.Chdir("../..")
	if err == nil {
		scratch, err = os.MkdirTemp("", "sluice-stack-")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.RemoveAll(scratch)
	os.Exit(code)
}
