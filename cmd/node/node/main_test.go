package node_test

import (
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

func TestMain(m *testing.M) { nodetest.Main(m) }
