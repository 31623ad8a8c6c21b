package txpool

import (
	"testing"

	"sluice.internal/sluice.git/internal/testing/testleak"
)

func TestMain(m *testing.M) { testleak.Main(m) }
