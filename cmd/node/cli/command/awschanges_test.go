package command

import (
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// guideLogin is the programs' first login in the guide's commands.
const guideLogin = "app"

// guideSection is the text below one heading of docs/aws.md.
type guideSection struct {
	t    *testing.T
	text string
}

func readGuideSection(t *testing.T, heading string) guideSection {
	t.Helper()
	_, text, _ := strings.Cut(fileText(t, repositoryRoot, "docs/aws.md"), "\n## "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	return guideSection{t, text}
}

// find returns the group of a pattern that the section must contain.
func (s guideSection) find(pattern string) string {
	s.t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(s.text)
	if m == nil {
		s.t.Fatalf("the section does not match %s:\n%s", pattern, s.text)
	}
	return m[1]
}

// block returns the code block in a language, without the indentation of its step.
func (s guideSection) block(language string) string {
	s.t.Helper()
	return strings.ReplaceAll(s.find("(?s)```"+language+"\n *(.*?)```"), "\n   ", "\n")
}

// command returns the arguments of a sluice command that the section must contain.
func (s guideSection) command(line string) []string {
	s.t.Helper()
	return strings.Fields(s.find("`sluice (" + line + ")`"))
}

// console returns the arguments that run the section's console command with the given beginning.
func (s guideSection) console(beginning string) []string {
	s.t.Helper()
	return []string{"console", "--format", "csv", s.find(`sluice console "(` + beginning + `[^"]*)"`)}
}

func (o operator) appendTo(name, text string) {
	o.t.Helper()
	o.write(name, fileText(o.t, o.dir, name)+text)
}

// startAliasFleet starts the guide's fleet with one server. Like the files of init, it routes by a directory of aliases.
func startAliasFleet(t *testing.T, s *site, serverCA string) []*instance {
	t.Helper()
	instances := newInstances(t)
	redis := fmt.Sprint("127.0.0.1:", nodetest.Port(t))
	redisCA, _ := startCache(t, redis, firstEndpoint)
	files := guideFiles(t, instances, nil, serverCA, redis, redisCA)
	edit(t, filepath.Join(files.dir, "buckets.yaml"), "buckets: []\nroutes: []\n", fmt.Sprintf(`directory: {key: server_name, file: %q}
buckets:
- {id: bucket-001, host: localhost, port: %d, max_connections: %d, username: sluice, password: %s}
`, filepath.Join(files.dir, directoryFile), s.server.Addr().(*net.TCPAddr).Port, siteLimit, bucketPassword))
	for i, in := range instances {
		in.copyFiles(files)
		in.write(directoryFile, "server_name,bucket\n"+s.alias+",bucket-001\n")
		in.startService(fmt.Sprint("--limits.bootstrap=", i == 0))
	}
	awaitWholeFleet(t, instances)
	return instances
}

// administer runs a statement on the direct connection that startSites has opened.
func (s *site) administer(statement string) {
	s.t.Helper()
	nodetest.One[int](s.t, s.programs[0], statement+"; SELECT 1")
}

// office has one program on each of three nodes. The first has an open edit, the second is pinned, and the third is in
// a transaction that has only read.
type office []editor

// openOffice creates a login on the site's server, and connects programs with it.
func openOffice(instances []*instance, s *site, user, password string) (programs office) {
	s.t.Helper()
	s.administer("CREATE LOGIN " + user + " WITH PASSWORD = '" + password + "'")
	s.administer("CREATE USER " + user + " FOR LOGIN " + user)
	s.administer("GRANT SELECT, INSERT, VIEW DEFINITION TO " + user)
	for _, in := range instances {
		e := in.connectAs(s, user, password)
		e.run("COMMIT")
		programs = append(programs, e)
	}
	programs[1].run("CREATE TABLE #pin (n int CHECK (n > 0))")
	programs[1].run("COMMIT")
	return programs
}

// survives requires that each program keeps its connection and its state through an action, and can write afterwards.
// Only one edit is open at a time, because the emulator locks whole databases.
func (o office) survives(action func()) {
	o[0].site.t.Helper()
	o[2].run("SELECT COUNT(*) FROM orders")
	o[0].edit()
	action()
	for _, e := range o {
		e.edit()
		e.run("COMMIT")
	}
	o[1].run("SELECT COUNT(*) FROM #pin")
}

func (o office) close() {
	for _, e := range o {
		nodetest.MustClose(e.site.t, e)
	}
}

func addServer(t *testing.T, instances []*instance, added *site) {
	t.Helper()
	steps, first := readGuideSection(t, "Add a server"), instances[0]
	port := fmt.Sprint(added.server.Addr().(*net.TCPAddr).Port)
	for _, in := range instances {
		in.write(steps.find("`/etc/sluice/(.*?password)`"), bucketPassword+"\n")
		local := strings.NewReplacer(steps.find("host: (.*)"), "localhost", "1433", port, "/etc/sluice", in.dir)
		in.appendTo("buckets.yaml", local.Replace(steps.block("yaml")))
	}
	bucket := steps.find("id: (.*)")
	first.do(0, steps.command("check --connect"), "bucket "+bucket+": ok")
	first.do(0, steps.command("reload --fleet"), bucket)
	for _, in := range instances {
		in.appendTo(directoryFile, steps.block("csv"))
	}
	first.do(0, steps.command("reload --fleet"))
	if out, exit := first.try(steps.console("FLEET SHOW ROUTE")...); exit != 0 || strings.Count(out, ","+bucket+",") != len(instances) {
		t.Fatalf("not every node routes the alias to %s:\n%s", bucket, out)
	}
	added.alias, _, _ = strings.Cut(steps.block("csv"), ",")
}

func changePassword(t *testing.T, instances []*instance, old office) {
	t.Helper()
	steps, first, s := readGuideSection(t, "Change the programs' password"), instances[0], old[0].site
	restarted := openOffice(instances, s, "app2", "Second!456")
	awaitOldClients := func(want int) {
		nodetest.Eventually(t, fmt.Sprintf("%d programs use the old login", want), func() bool {
			out, exit := first.try(append(steps.console("FLEET SHOW CLIENTS"), "--columns", "bucket")...)
			return exit == 0 && strings.Count(out, "bucket-001") == want
		})
	}
	old.survives(func() { awaitOldClients(len(old)) })
	old.close()
	awaitOldClients(0)

	s.administer(steps.find("`(ALTER LOGIN .*?)`"))
	restarted.survives(func() { first.do(0, steps.console("RECONNECT")) })
	for _, in := range instances {
		if _, err := in.logIn(s, guideLogin, nodetest.Password); err == nil {
			t.Errorf("%s still accepts the old login", in.name)
		}
	}
	restarted.close()
	s.checkRows()
}

// This test follows "Add a server" and "Change the programs' password" in docs/aws.md.
func TestProgramAddsAServerAndChangesThePassword(t *testing.T) {
	t.Parallel()
	sites, _, serverCA := startSites(t, 2)
	instances := startAliasFleet(t, sites[0], serverCA)
	existing := openOffice(instances, sites[0], guideLogin, nodetest.Password)
	existing.survives(func() { addServer(t, instances, sites[1]) })

	// The added server has a login of the same name, whose programs must not be affected.
	added := openOffice(instances, sites[1], guideLogin, nodetest.Password)
	added.survives(func() { changePassword(t, instances, existing) })
	added.close()
	sites[1].checkRows()
	for _, in := range instances {
		in.node.stop()
	}
}
