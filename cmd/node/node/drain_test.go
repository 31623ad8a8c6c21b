package node_test

import (
	"io"
	"net"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

func TestDrainGivesANewClientASecond(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1")))
	arrival := time.Now()
	client, err := net.Dial("tcp", n.TDS().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	nodetest.Eventually(t, "the client is accepted", func() bool { return n.Clients() == 1 })
	go n.End(func() { n.Drain() })
	testwait.Returns(t, "the client is disconnected", func() { _, _ = io.Copy(io.Discard, client) })
	if stayed := time.Since(arrival); stayed < time.Second {
		t.Errorf("the client was disconnected after %v", stayed)
	}
}
