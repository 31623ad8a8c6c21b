package command

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/releasetest"
	"sluice.internal/sluice.git/sandbox"
)

// latestAndCurrent returns the binaries of the latest release and of this version.
func latestAndCurrent(t *testing.T) (earlier, current []byte) {
	t.Helper()
	path, _ := releasetest.Latest().Build(t)
	current, err := builtProgram()
	if err != nil {
		t.Fatal(err)
	}
	return []byte(fileText(t, path)), current
}

// addSecondServer adds the bucket "second" with the given databases. Other names fall back to the first bucket.
func (p *program) addSecondServer(s *sandbox.Server, databases string) {
	p.t.Helper()
	at := s.Addr().(*net.TCPAddr)
	edit(p.t, p.config, "buckets: [", fmt.Sprintf(
		"default_bucket: bucket-001\nbuckets: [{id: second, host: %s, port: %d, databases: [%s], max_connections: 5}, ", at.IP, at.Port, databases))
}

// startReleasedPair starts a fleet of two nodes with a release's binary.
func startReleasedPair(t *testing.T, binary []byte) (nodes []*program, ports []net.Addr) {
	t.Helper()
	first, firstPort := newLongDrainProgram(t, false)
	first.addSecondServer(nodetest.Server(t, sandbox.Options{}), "other")
	seed := gossipPort(t)
	edit(t, first.config, "bind_port: 0, peer_port: 0", fmt.Sprintf("bind_port: %d, peer_port: %d", seed, nodetest.Port(t)))
	second, secondPort := newProgram(t, first.server, first.redis), &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: nodetest.Port(t)}
	_, health, _ := net.SplitHostPort(second.health)
	second.config = first.config
	second.flags = strings.Fields(fmt.Sprintf(
		"--proxy.instance_id node-2 --proxy.listen_port %d --proxy.health_check_port %s --gossip.bind_port %d --gossip.peer_port %d --gossip.join 127.0.0.1:%d",
		secondPort.Port, health, gossipPort(t), nodetest.Port(t), seed))
	nodes = []*program{first, second}
	for _, p := range nodes {
		p.installBinary(binary)
		p.start()
	}
	return nodes, []net.Addr{firstPort, secondPort}
}

// eventuallyCommand repeats a command that needs all nodes, because they notice the end of a process only after a moment.
func (p *program) eventuallyCommand(text string) {
	p.t.Helper()
	nodetest.Eventually(p.t, text+" succeeds", func() bool {
		_, err := p.command(text)
		return err == nil
	})
}

// The nodes are upgraded in place one at a time, and then rolled back, under clients that never reconnect.
func TestProgramSharesAFleetWithAnEarlierRelease(t *testing.T) {
	t.Parallel()
	earlier, current := latestAndCurrent(t)
	nodes, ports := startReleasedPair(t, earlier)
	var clients []*resident
	for id, encrypt := range []string{"disable", "disable", "true", "true"} {
		clients = append(clients, newResident(t, ports[id%2], id, encrypt))
	}
	if _, err := clients[0].ExecContext(t.Context(), "CREATE TABLE writes (client int, setting int)"); err != nil {
		t.Fatal(err)
	}
	for _, binary := range [][]byte{current, earlier} {
		for i, p := range nodes {
			other := nodes[1-i]
			p.mustCommand("PAUSE second")
			other.eventuallyCommand("PAUSE SERVER_NAME clinic FORCE")
			p.installBinary(binary)
			if pid := p.upgradeWhileWriting(clients...); !runs(t, pid, p.binary) {
				t.Errorf("process %d does not run the installed binary", pid)
			}
			wantPause(t, p, "clinic")
			p.eventuallyCommand("RESUME SERVER_NAME clinic FORCE")
			wantMatch(t, p.mustCommand("SHOW DATABASES second"), "true")
			other.eventuallyCommand("FLEET RESUME second")
			for _, port := range ports { // each version gets all slots from the other
				finish(t, openTransactions(t, port, limit)...)
			}
		}
	}
	for _, r := range clients {
		r.check(t)
		nodetest.MustClose(t, r)
		nodetest.MustClose(t, r.db)
	}
	for _, p := range nodes {
		p.stop()
	}
	nodes[0].checkPeak(limit)
}

// Without limits.state_dir, 0.20.0 mirrors the removals and the saved directory in the temporary directory.
func TestProgramRemovesTheMirrorsOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	earlier, current := latestAndCurrent(t)
	p, port := newLongDrainProgram(t, true)
	temporary, tenants := t.TempDir(), filepath.Join(t.TempDir(), "tenants.csv")
	p.env = append(os.Environ(), "TMPDIR="+temporary)
	p.addSecondServer(nodetest.Server(t, sandbox.Options{}), "listed_a, listed_b, other")
	edit(t, p.config, fmt.Sprintf("state_dir: %q, ", filepath.Dir(p.config)), "")
	edit(t, p.config, "default_bucket:", fmt.Sprintf("directory: {file: %q}\ndefault_bucket:", tenants))
	list := func(names ...string) {
		write(t, tenants, []byte(strings.Join(names, ",second\n")+",second\n"))
		past := time.Now().Add(-time.Hour + time.Duration(len(names))*time.Minute) // a node distrusts a file that has just changed
		if err := os.Chtimes(tenants, past, past); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(step string, mirrors int, removals ...string) {
		t.Helper()
		removalFiles, _ := filepath.Glob(filepath.Join(temporary, "*.removals*")) // the patterns are valid
		directoryFiles, _ := filepath.Glob(filepath.Join(temporary, "*.directory"))
		if files := slices.Concat(removalFiles, directoryFiles); len(files) != mirrors {
			t.Errorf("%s: the temporary directory has %q, want %d files", step, files, mirrors)
		}
		got := regexp.MustCompile(`(listed|mapped)_.`).FindAllString(strings.ToLower(p.mustCommand("SHOW REMOVALS")), -1)
		slices.Sort(got)
		if !slices.Equal(got, removals) {
			t.Errorf("%s: the removals are %q, want %q", step, got, removals)
		}
	}
	list("mapped_a", "mapped_b", "tenant")
	p.installBinary(earlier)
	p.start()
	client := newResident(t, port, 0, "disable")
	if _, err := client.ExecContext(t.Context(), "CREATE TABLE writes (client int, setting int)"); err != nil {
		t.Fatal(err)
	}
	change := func(binary []byte) {
		p.installBinary(binary)
		p.upgradeWhileWriting(client)
	}

	list("mapped_b", "tenant")
	edit(t, p.config, "listed_a, ", "")
	p.mustCommand("RELOAD")
	expect("the release", 3, "listed_a", "mapped_a")
	change(current)
	expect("upgrade", 0, "listed_a", "mapped_a")
	change(earlier)
	expect("rollback", 3, "listed_a", "mapped_a")

	held := openTransactions(t, port, 1) // the previous process stays, and writes its mirrors again in a reload
	p.installBinary(current)
	p.upgrade()
	list("tenant")
	edit(t, p.config, "listed_b, ", "")
	p.mustCommand("RELOAD")
	finish(t, held...)
	p.awaitEndOfOverlap()
	expect("reload beside the release", 3, "listed_a", "listed_b", "mapped_a", "mapped_b")
	p.mustCommand("CONFIRM REMOVALS 4")
	expect("confirmation", 0)
	change(earlier)
	expect("rollback after the confirmation", 1)

	client.check(t)
	nodetest.MustClose(t, client)
	nodetest.MustClose(t, client.db)
	p.stop()
}
